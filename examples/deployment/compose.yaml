# Two servers and a witness, which votes but never becomes the leader. Any one of the three can fail.
# Every Compose command needs the secret, so keep RAFTBEAT_SECRET=... in a .env file beside this one.
x-common: &common
  image: billing # docker build -t billing .
  # Keep this above handoverMs (5 s) plus your longest scheduled run, so that jobs can finish after SIGTERM.
  stop_grace_period: 5m
  restart: always
  init: true # reaps processes that a job leaves behind

x-server: &server
  <<: *common
  command: [node, service.js]
  environment:
    RAFTBEAT_MEMBERS: '["billing-0:7001", "billing-1:7001", {"ip": "witness:7001", "priority": 0}]'
    RAFTBEAT_SECRET: ${RAFTBEAT_SECRET:?set a secret of at least 16 characters in .env}
    RAFTBEAT_DATA_DIR: /data

services:
  billing-0:
    <<: *server
    hostname: billing-0 # tells the node which member it is
    volumes: ['billing-0:/data']
  billing-1:
    <<: *server
    hostname: billing-1
    volumes: ['billing-1:/data']
  witness:
    <<: *common
    # Do not use npx, because it does not pass SIGTERM on to the witness.
    # --bind keeps the witness reachable when its container gets a new address.
    command: node node_modules/.bin/raftbeat witness witness:7001 --bind 0.0.0.0 --members billing-0:7001,billing-1:7001,witness:7001 --preset service --data /data
    environment:
      RAFTBEAT_SECRET: ${RAFTBEAT_SECRET:?set a secret of at least 16 characters in .env}
    volumes: ['witness:/data']

volumes: { billing-0: {}, billing-1: {}, witness: {} }
