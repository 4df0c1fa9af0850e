import { connect } from 'amqplib';
import { test } from 'vitest';
import { hasRabbitMq, startRabbitMq } from '../../../support/servers/rabbitmq.js';
import { proxyTo } from '../../../support/transports/proxy.js';
import { expectToRecover, expectToSurvive, expectToSurviveSilence } from './suite.js';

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
