/** Fault injection: a node delays the heartbeats that it sends. */
import { LinkDelays } from '../../base/link-delays.ts';
import type { DatagramNetwork } from './liveness.ts';

export function delayedDatagrams(network: DatagramNetwork, delays: LinkDelays): DatagramNetwork {
  return {
    async bind(...rest) {
      const socket = await network.bind(...rest);
      const send = socket.send.bind(socket);
      socket.send = (host, port, bytes) => {
        const delay_ms = delays.get(LinkDelays.keyOf(host, port));
        if (delay_ms === 0) send(host, port, bytes);
        else setTimeout(send, delay_ms, host, port, Buffer.from(bytes)).unref();
      };
      return socket;
    },
  };
}
