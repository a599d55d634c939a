/** Says when a target keeps a request waiting. A call into a share that hangs cannot be broken off, and never fails. */
import { FolkmootError } from '../../base/errors.ts';
import type { Target } from './target.ts';

const SILENCE_MS = 60_000;

export function watchedTarget(target: Target, onSilence: (error: FolkmootError) => void): Target {
  const { location } = target;
  const watched = <Result>(work: Promise<Result>): Promise<Result> => {
    const timer = setInterval(() => {
      const text = `${location} has not completed a request for a minute or more`;
      onSilence(new FolkmootError('BACKUP_TARGET_UNREACHABLE', text, 'Check its server, and the network or mount.'));
    }, SILENCE_MS).unref();
    return work.finally(() => clearInterval(timer));
  };
  return {
    location,
    write: (name, bytes) => watched(target.write(name, bytes)),
    read: (name) => watched(target.read(name)),
    list: (folder) => watched(target.list(folder)),
    names: (folder, after, count_max) => watched(target.names(folder, after, count_max)),
    remove: (name) => watched(target.remove(name)),
    makeFolder: (folder) => watched(target.makeFolder(folder)),
  };
}
