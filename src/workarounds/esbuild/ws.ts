import { removeRequire } from './before-ws.ts';

export { WebSocket, WebSocketServer } from 'ws';

removeRequire();
