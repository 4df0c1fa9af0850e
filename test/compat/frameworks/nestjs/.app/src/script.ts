// This script never closes its application, so any timer or socket would keep it alive.
import { NestFactory } from '@nestjs/core';
import { AppModule } from './app.module.js';

void NestFactory.createApplicationContext(AppModule).then(() => console.log('script finished'));
