// Any number of web workers beside one job process, on one machine and without a database.
//   Once:   sudo install -d -m 700 -o "$USER" /var/lib/billing
//   Start:  pm2 start one-machine.config.cjs
//   Deploy: pm2 reload one-machine.config.cjs
//   Scale:  pm2 scale web 4
// The jobs pause while their process restarts. They do not fail over, and a second machine would run them too.
module.exports = {
  apps: [
    // Replace web.mjs with your web server, which neither starts raftbeat nor runs jobs.
    { name: 'web', script: 'web.mjs', exec_mode: 'cluster', instances: 2 },
    {
      name: 'jobs',
      script: 'jobs.mjs',
      // In fork mode, a reload waits for the old process to exit before it starts the new one.
      exec_mode: 'fork',
      env: {
        // A single node, which needs neither a port nor a secret.
        RAFTBEAT_MEMBERS: 'local',
        // Keep this outside the release's folder, which a deploy may replace.
        RAFTBEAT_DATA_DIR: '/var/lib/billing',
      },
      // Keep this above handoverMs (5 s) plus your longest scheduled run, so that jobs can finish after SIGINT.
      kill_timeout: 300_000,
      // Without a delay, pm2 gives up after 16 failed starts, for example while the disk is full.
      restart_delay: 1_000,
      // With pmx on, pm2 swallows the error of a failed node, and the process keeps running without its jobs.
      pmx: false,
    },
  ],
};
