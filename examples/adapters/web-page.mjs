import { once } from 'node:events';
import express from 'express';
import { open } from 'quorate';
import { expressPage } from 'quorate/ui';

const member = await open({ dir: './data' });
const app = express();

// Stands for the application's own login.
app.use((request, _response, next) => {
  request.user = { role: 'support' };
  next();
});
const authorize = ({ user }) => user?.role === 'admin' || (user?.role === 'support' && 'read-only');
app.use('/admin/store', expressPage(member, { authorize }));

const server = app.listen(0, 'localhost');
await once(server, 'listening');
const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
const response = await fetch(`http://localhost:${port}/admin/store/`);
console.log(response.headers.get('content-type')); // => text/html; charset=utf-8

server.close();
await member.close();
