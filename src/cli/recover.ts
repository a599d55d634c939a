/** `folkmoot recover NODE...`: makes a working cluster of the survivors of one that has lost its majority for good. */

import { FolkmootError } from '../base/errors.ts';
import { shellLine } from '../base/shell-line.ts';
import { readMember } from '../cluster/membership/clone.ts';
import type { Identity } from '../cluster/membership/identity.ts';
import { markSurvivor } from '../cluster/membership/recovery/mark-folder.ts';
import type { Metadata } from '../cluster/metadata/metadata.ts';
import type { NodeId } from '../cluster/view.ts';
import type { FolderSurvey } from '../node/survey-folder.ts';
import { RealDisk } from '../node/system/real-disk.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { isConfirmed } from './confirmation.ts';
import { recoveryReport } from './recovery-report.ts';
import { withStoppedFolder } from './stopped-folder.ts';

export const recoverCommand: Command = {
  name: 'recover',
  summary: 'restart from the surviving nodes after a majority is lost for good',
  details: `This is the last resort when a majority of the nodes will never come back. Acknowledged writes that only those nodes had are lost. Stop the surviving nodes and run this command on the data folder of each, naming all survivors every time. It reports what may be missing, and asks before it changes anything. Then start the survivors. Each tablet continues from its most complete surviving replica, and the lost nodes are rejected from then on. It also takes replicas that were given up as damaged, if they read well now; then all nodes may be survivors.

  folkmoot recover db-1 db-4 --data=/var/lib/folkmoot`,
  argument: { name: 'node', description: 'id, name or host of every surviving node', isMany: true },
  run: (context) =>
    withStoppedFolder(context.options.data, (folder, siblings) => recover([folder, ...siblings], context)),
};

/** The folder of one process, as it was found. */
interface Found {
  readonly folder: string;
  readonly identity: Identity;
  readonly survey: FolderSurvey;
}

/** `folders`: those of the machine's processes, the first one's first. Each is marked by itself, so an interrupted run can be repeated. */
async function recover(folders: readonly string[], { options, words, print }: CommandContext): Promise<ExitCode> {
  const disk = new RealDisk();
  // Loaded here, since other commands need no store.
  const { surveyFolder } = await import('../node/survey-folder.ts');
  const all: Found[] = [];
  for (const folder of folders) {
    const identity = await readMember(disk, folder);
    all.push({ folder, identity, survey: await surveyFolder(folder, identity.node) });
  }
  const [{ folder, identity, survey }] = all as [Found];
  const { metadata } = survey;
  const survivors = survivorsNamed(metadata, words);
  for (const each of all) requireSurvivor(each, survivors);
  requireFolders(all, survivors);
  const next =
    survivors.length > all.length ? 'run the same on the other survivors, then start them all' : 'start the node';
  if (!options.force && all.every((each) => isPrepared(each, survivors))) {
    print(`${folder} is prepared for these survivors already: ${next}`);
    return ExitCode.ok;
  }
  const isWhole = ({ identity, survey }: Found): boolean => identity.recovery?.isDone !== false && !survey.hasLost;
  if (!options.force && all.every(isWhole) && [...metadata.nodes.keys()].every((node) => survivors.includes(node))) {
    print('these are all nodes that this folder knows, so there is nothing to recover: start them');
    print('if nodes that joined later are lost, or a survivor has asked for it, give --force');
    return ExitCode.ok;
  }
  const ofSiblings = all.slice(1).map((each) => each.survey.inventory);
  for (const line of recoveryReport(survey, survivors, ofSiblings)) print(line);
  if (options['dry-run']) return ExitCode.ok;
  if (!options.yes && !(await isConfirmed('Give the other nodes up for good?'))) {
    throw new FolkmootError(
      'CONFLICT',
      'not confirmed; nothing was changed',
      'Start the other nodes instead if that is possible at all. If not, answer "yes" or give --yes.',
    );
  }
  const at_ms = Date.now();
  let clusterId = '';
  for (const { folder, identity, survey } of all.toReversed()) {
    const marks = { survivors, inventory: survey.inventory, at_ms };
    ({ clusterId } = await markSurvivor(disk, folder, identity, marks, survey.metadata));
  }
  print(`${folder} is now node ${identity.node} of cluster ${clusterId}: ${next}`);
  return ExitCode.ok;
}

function requireSurvivor({ folder, identity, survey }: Found, survivors: readonly NodeId[]): void {
  if (survivors.includes(identity.node)) return;
  throw new FolkmootError(
    'OPTION_INVALID',
    `${folder} is the folder of ${survey.inventory.node.name}, which is not among the survivors`,
    survey.inventory.node.sibling === undefined
      ? 'Name all survivors, this one included.'
      : `Name it by its id, ${identity.node}, on all survivors. If that process had left the cluster, move its folder away instead.`,
  );
}

/** A start would wait for ever for a survivor that has no folder. */
function requireFolders(all: readonly Found[], survivors: readonly NodeId[]): void {
  const [{ folder, identity, survey }] = all as [Found];
  const lost = [...survey.metadata.nodes.values()].filter(
    ({ id, sibling }) =>
      sibling?.machine === identity.node && survivors.includes(id) && !all.some((each) => each.identity.node === id),
  );
  if (lost.length === 0) return;
  const rest = survivors.filter((node) => !lost.some(({ id }) => id === node));
  throw new FolkmootError(
    'OPTION_INVALID',
    `${folder} has no folder of ${lost.map(({ name }) => name).join(', ')}`,
    `Put that back. If it is lost, run "folkmoot recover ${shellLine(...rest)}" on all survivors.`,
  );
}

function isPrepared({ identity: { recovery }, survey }: Found, survivors: readonly NodeId[]): boolean {
  return (
    recovery?.isDone === false && isSame(recovery.survivors, survivors) && isSame(recovery.inventory, survey.inventory)
  );
}

/** Ascending. A machine survives with all its processes, unless the words name some of those themselves, or give its id. */
function survivorsNamed(metadata: Metadata, words: readonly string[]): NodeId[] {
  const named = words.map((word) => nodeNamed(metadata, word));
  const withSiblings = named.flatMap((node) => {
    const siblings = [...metadata.nodes.values()]
      .filter(({ sibling }) => sibling?.machine === node)
      .map(({ id }) => id);
    return words.includes(String(node)) || siblings.some((id) => named.includes(id)) ? [node] : [node, ...siblings];
  });
  return [...new Set(withSiblings)].sort((a, b) => a - b);
}

function isSame(stored: unknown, current: unknown): boolean {
  return JSON.stringify(stored) === JSON.stringify(current);
}

/** An id is taken as it is, since the node may have joined after this folder last heard of the others. */
function nodeNamed({ nodes, cluster }: Metadata, word: string): NodeId {
  const all = [...nodes.values()];
  const found = all.filter(({ id, name, host, sibling }) => [String(id), name, sibling ? name : host].includes(word));
  if (found.length === 1 && found[0] !== undefined) return found[0].id;
  if (/^\d{1,9}$/.test(word) && Number(word) >= (cluster?.nextNode ?? 1)) return Number(word);
  throw new FolkmootError(
    'OPTION_INVALID',
    `"${word}" means ${found.length === 0 ? 'no' : 'more than one'} node that this folder knows`,
    `It knows ${all.map(({ name }) => name).join(', ')}. Give a node that joined later by its id.`,
  );
}
