/** How to connect to each door. */

import { useState } from 'preact/hooks';
import type { NodeStatus } from '../../src/admin/cluster-status.ts';
import { machinesOf } from '../../src/admin/machine-status.ts';
import { useCluster } from '../cluster.ts';
import { RECIPES, type Recipe } from '../connecting.ts';
import { DOOR_TITLES, DOORS } from '../format.ts';
import { Card, Empty } from '../parts/basics.tsx';

const ADDRESSES_MAX = 3;

export function ConnectPage() {
  const { live, session } = useCluster();
  const { hasTls, hasLab, status } = live;
  const user = session.hasUsers ? session.user || (hasLab ? 'folkmoot' : 'USER') : '';
  const rank = ({ id, alive, leaving }: NodeStatus): number => (!alive || leaving ? 2 : Number(id !== status.self));
  const nodes = machinesOf(status.nodes).toSorted((a, b) => rank(a) - rank(b));
  return (
    <>
      <p class="muted">
        {session.hasUsers
          ? 'The same name and password work at every door.'
          : 'This cluster has no users, so no log-in is needed.'}{' '}
        {session.hasUsers && hasLab && 'A local cluster begins with the user folkmoot, whose password is the name. '}
        {hasTls
          ? 'Clients need a copy of ca.crt, which is among the certificates of the nodes.'
          : 'The doors have no TLS.'}
      </p>
      {DOORS.map((door) => {
        const [first, ...others] = nodes.filter(({ ports }) => ports[door] !== 0).slice(0, ADDRESSES_MAX);
        return (
          <Card key={door} title={DOOR_TITLES[door]}>
            {first === undefined ? (
              <Empty>No node has this door open.{door === 'postgres' && ' Start the nodes with --postgres=on.'}</Empty>
            ) : (
              <div class="recipes">
                {RECIPES[door]({ nodes: [first, ...others], user, hasTls }).map((recipe) => (
                  <Copyable key={recipe[0]} recipe={recipe} door={DOOR_TITLES[door]} />
                ))}
              </div>
            )}
          </Card>
        );
      })}
    </>
  );
}

function Copyable({ recipe: [purpose, text], door }: { readonly recipe: Recipe; readonly door: string }) {
  const [outcome, setOutcome] = useState('');
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setOutcome('Copied'),
      () => setOutcome('Not allowed'),
    );
  return (
    <div>
      <div class="recipe-head">
        <p class="label">{purpose}</p>
        {/* Other pages get no clipboard; a click on the text selects all of it. */}
        {isSecureContext && (
          <button type="button" class="link" title={`${door}: ${purpose}`} onClick={copy} onBlur={() => setOutcome('')}>
            {outcome || 'Copy'}
          </button>
        )}
      </div>
      <pre class="command">{text}</pre>
    </div>
  );
}
