/** Fencing in Redis: a Lua script checks the token and writes atomically. */
import { Redis } from 'ioredis';
import type { Guarded } from './guarded.ts';

const WRITE = `
  local last = tonumber(redis.call('HGET', KEYS[1], 'token') or '0')
  if tonumber(ARGV[1]) < last then return 0 end
  redis.call('HSET', KEYS[1], 'token', ARGV[1], 'value', ARGV[2])
  return 1
`;

export async function inRedis(url: string, key = 'report'): Promise<Guarded> {
  const redis = new Redis(url);
  redis.on('error', (error) => console.error(`Redis: ${error.message}`)); // ioredis reconnects automatically
  return {
    write: async (token, value) => (await redis.eval(WRITE, 1, key, token, value)) === 1,
    read: async () => {
      const { token, value } = await redis.hgetall(key);
      return token === undefined || value === undefined ? null : { token: Number(token), value };
    },
    close: async () => redis.disconnect(),
  };
}
