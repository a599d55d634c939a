/** A node that waits for its cluster knows no nodes, users or servers. It says so, and not that there are none. */
import { FolkmootError } from '../base/errors.ts';

export function notFormed(): FolkmootError {
  const cure = 'For a new cluster, run "folkmoot init". Otherwise wait until this node has joined, or ask another.';
  return new FolkmootError('NOT_FORMED', 'this node belongs to no formed cluster', cure);
}
