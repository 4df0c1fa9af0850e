import { connect } from 'amqplib';
import { test } from 'vitest';
import { hasRabbitMq, startRabbitMq } from '../../../support/servers/rabbitmq.js';
import { expectToSurvive } from './suite.js';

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
