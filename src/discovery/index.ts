/** @module raftbeat/discovery */

export type { DiscoveryEvents, DiscoveryOptions } from './discovery.ts';
export { Discovery } from './discovery.ts';
export type { DnsOptions, DnsResolver, Find, FoundPeer } from './find.ts';
export { byAddress, byFile, bySrv } from './find.ts';
export type { FollowOptions } from './follow.ts';
export { follow } from './follow.ts';
