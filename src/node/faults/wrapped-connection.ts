/** A connection that passes everything on to another one. Injected faults change a part of that. */
import type { Connection } from '../../base/network.ts';

const nothing = (): void => undefined;

export class WrappedConnection implements Connection {
  onConnect: () => void = nothing;
  onData: (chunk: Buffer) => void = nothing;
  onDrain: () => void = nothing;
  onClose: (error: Error | null) => void = nothing;
  protected readonly inner: Connection;

  constructor(inner: Connection) {
    this.inner = inner;
    inner.onConnect = () => this.onConnect();
    inner.onData = (chunk) => this.onData(chunk);
    inner.onDrain = () => this.onDrain();
    inner.onClose = (error) => this.onClose(error);
  }

  get remote(): string {
    return this.inner.remote;
  }

  get remoteIp(): string | undefined {
    return this.inner.remoteIp;
  }

  get isProven(): boolean {
    return this.inner.isProven === true;
  }

  get bytesQueued(): number {
    return this.inner.bytesQueued;
  }

  write(bytes: Uint8Array): boolean {
    return this.inner.write(bytes);
  }

  pause(): void {
    this.inner.pause();
  }

  resume(): void {
    this.inner.resume();
  }

  end(): void {
    this.inner.end();
  }

  destroy(error?: Error): void {
    this.inner.destroy(error);
  }
}
