/** A service that uses the `Election` API of the etcd3 client. */
import { Etcd3 } from 'etcd3';
import { memberArguments, serveMember } from './member.ts';

const { ip, directory, options } = memberArguments();
const election = new Etcd3({ hosts: options.hosts }).election('bench', options.ttlSeconds);
let leads = false;

function campaign(): ReturnType<typeof election.campaign> {
  const started = election.campaign(ip);
  started.on('elected', () => {
    leads = true;
  });
  started.on('error', () => {
    leads = false;
    setTimeout(() => {
      own = campaign();
    }, 100);
  });
  return started;
}

let own: ReturnType<typeof campaign> | null = null;
serveMember(
  {
    start: async () => {
      own = campaign();
    },
    leads: () => leads,
    resign: async () => {
      leads = false;
      await own?.resign();
      own = campaign();
    },
  },
  directory,
);
