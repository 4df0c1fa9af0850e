import { connect } from 'amqplib';
import { test } from 'vitest';
import { freeAddress } from '../../../support/ports.ts';
import { hasRabbitMq, startRabbitMq } from '../../../support/servers/rabbitmq.ts';
import { proxyTo } from '../../../support/transports/proxy.ts';
import { BusProgram, CERT, KEY, LEADS, LOGIN, PASSWORD, SECRET, TRUST } from '../settings/suite.ts';
import { expectToRecover, expectToSurvive, expectToSurviveSilence } from './suite.ts';

test.runIf(await hasRabbitMq())(
  'the amqplib example survives stray messages and a broker restart',
  async () => {
    const server = await startRabbitMq();
    const url = `amqp://${server.address}`;
    await expectToSurvive('rabbitmq.ts', {
      url,
      crash: () => server.end(),
      recover: () => server.restart(),
      async publish(topic, text) {
        const connection = await connect(url);
        const channel = await connection.createChannel();
        channel.publish('amq.direct', topic, Buffer.from(text));
        await channel.close();
        await connection.close();
      },
    });
  },
);

test.runIf(await hasRabbitMq())('the amqplib example replaces a channel that has failed', async () => {
  const proxy = await proxyTo((await startRabbitMq()).address);
  await expectToRecover('rabbitmq.ts', {
    url: `amqp://${proxy.ip}`,
    symptom: /no exchange 'amq\.absent'/,
    begin() {
      // An unknown exchange makes the broker close the channel, but not the connection.
      proxy.passed = (data) =>
        data.write(data.toString('latin1').replaceAll('amq.direct', 'amq.absent'), 'latin1');
    },
    end() {
      proxy.passed = () => {};
    },
  });
});

test.runIf(await hasRabbitMq())(
  'the amqplib example reconnects after a silent connection and an unanswered handshake',
  async (context) => {
    const { address } = await startRabbitMq();
    await expectToSurviveSilence('rabbitmq.ts', `amqp://${address}`, context);
  },
);

test.runIf(await hasRabbitMq())('the amqplib example reports that a memory alarm blocks it', async () => {
  const server = await startRabbitMq();
  await expectToRecover('rabbitmq.ts', {
    url: `amqp://${server.address}`,
    symptom: /RabbitMQ has blocked the connection: low on memory/,
    begin: () => server.control('set_vm_memory_high_watermark', '0'),
    end: () => server.control('set_vm_memory_high_watermark', '0.4'),
  });
});

test.runIf(await hasRabbitMq())('the amqplib example logs in over TLS, and prints no password', async () => {
  const program = BusProgram.ofExample('pubsub/rabbitmq.ts');
  const secure = await freeAddress();
  const { address } = await startRabbitMq(
    ['ssl_listeners', `[{"127.0.0.1",${secure.split(':')[1]}}]`],
    ['ssl_options', `[{certfile,"${CERT}"},{keyfile,"${KEY}"}]`],
    ['default_user', '<<"billing">>'],
    ['default_pass', `<<"${PASSWORD}">>`],
  );
  await program.expectToFail(/ACCESS.REFUSED/, `amqp://billing:${SECRET}@${address}`);
  await program.expectToSay(LEADS, `amqps://${LOGIN}@${secure}/%2F`, TRUST);
  await program.expectToInsistOnTls('amqps', address);
  await program.expectToRefuseMistakes('amqp', address);
});
