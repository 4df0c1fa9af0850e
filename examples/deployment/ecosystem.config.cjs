// Three workers on one machine, in pm2's cluster mode. Each is a node; one-machine.config.cjs is simpler.
//   Once:   sudo install -d -m 700 -o "$USER" /etc/billing /var/lib/billing
//           openssl rand -hex 32 > /etc/billing/secret
//   Start:  pm2 start ecosystem.config.cjs
//   Deploy: pm2 reload billing --parallel 1
// By default pm2 reloads two workers at a time, which loses the quorum for a few seconds.
// After you change `env`, run `PM2_CONCURRENT_ACTIONS=1 pm2 reload ecosystem.config.cjs`, because a reload by name
// keeps the old values, and one by file ignores `--parallel`. To remove a variable, or if the workers keep failing,
// run `pm2 delete ecosystem.config.cjs && pm2 start ecosystem.config.cjs`, which stops every node.
module.exports = {
  apps: [
    {
      name: 'billing',
      script: 'service.js',
      exec_mode: 'cluster',
      instances: 3,
      env: {
        // One member per worker, selected by NODE_APP_INSTANCE.
        RAFTBEAT_MEMBERS: '127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003',
        RAFTBEAT_SECRET_FILE: '/etc/billing/secret',
        // Keep this outside the release's folder, which a deploy may replace. Before you change it, stop the app
        // and move the stores, or the cluster starts empty.
        RAFTBEAT_DATA_DIR: '/var/lib/billing',
      },
      // During a reload, pm2 stops the old worker once the new one listens on a port, or at the latest after this
      // long. The new worker waits in start() until the old worker has stopped, and then cannot vote for one
      // election timeout (5 s). This value exceeds that timeout, so that each new worker can vote before pm2 stops
      // the next old worker. If your service listens before it awaits start(), pm2 does not wait, and a reload
      // briefly loses the quorum. In that case, add `wait_ready: true`, and never send the ready message.
      listen_timeout: 7_000,
      // Keep this above handoverMs (5 s) plus your longest scheduled run, so that jobs can finish after SIGINT.
      kill_timeout: 300_000,
      // Without a delay, pm2 gives up after 16 failed starts, for example while the disk is full.
      restart_delay: 1_000,
      // With pmx on, pm2 swallows the error of a failed node, and the worker keeps running without a node.
      pmx: false,
      // Cluster mode would also only log that error, because it arrives as an unhandled rejection.
      // The flag also restarts a worker on your own unhandled rejections, despite an unhandledRejection handler.
      node_args: '--unhandled-rejections=strict',
    },
  ],
};
