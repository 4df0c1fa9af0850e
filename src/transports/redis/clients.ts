/** The subset of an `ioredis` client needed for publishing. */
export interface RedisTransportClient {
  readonly status: string;
  publish(channel: string, message: string): Promise<number>;
  call?(command: string): Promise<unknown>;
}

/** The subset of an `ioredis` client needed for subscribing. */
export interface RedisTransportSubscriber {
  readonly status?: string;
  disconnect?(reconnect?: boolean): void;
  subscribe(...channels: string[]): Promise<unknown>;
  unsubscribe(...channels: string[]): Promise<unknown>;
  on(event: 'message', listener: (channel: string, message: string) => void): unknown;
  off(event: 'message', listener: (channel: string, message: string) => void): unknown;
}
