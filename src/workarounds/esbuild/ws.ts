import { removeRequire } from './before-ws.js';

export { WebSocket, WebSocketServer } from 'ws';

removeRequire();
