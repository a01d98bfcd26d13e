// npm's node-zookeeper-client, with two sessions. zookeeper_clients_test.py runs it.
'use strict';

const assert = require('assert');
const { once } = require('events');
const { promisify } = require('util');
const { createClient, ACL, CreateMode, Event, Exception } = require('node-zookeeper-client');

const call = (object, method, ...args) => promisify(object[method]).apply(object, args);

async function connect() {
  const client = createClient(process.argv[2]);
  client.connect();
  await once(client, 'connected');
  return client;
}

async function main() {
  const a = await connect();
  const b = await connect();
  await call(a, 'mkdirp', '/node/app');
  await call(a.transaction().create('/node/x').setData('/node/x', Buffer.from('grüß'), 0), 'commit');
  assert.strictEqual(String(await call(b, 'getData', '/node/x')), 'grüß');
  assert.deepStrictEqual(await call(b, 'getChildren', '/node'), ['app', 'x']);
  await assert.rejects(call(b, 'remove', '/node/x', 0), { code: Exception.BAD_VERSION });
  await call(a, 'setACL', '/node/x', ACL.READ_ACL_UNSAFE);
  await assert.rejects(call(b, 'setData', '/node/x', Buffer.alloc(0)), { code: Exception.NO_AUTH });

  const path = await call(a, 'create', '/node/app/n-', CreateMode.EPHEMERAL_SEQUENTIAL);
  assert.strictEqual(path, '/node/app/n-0000000000');
  let watcher;
  const event = new Promise((resolve) => { watcher = resolve; });
  assert.deepStrictEqual((await call(b, 'exists', path, watcher)).ephemeralOwner, a.getSessionId());
  a.close();
  assert.strictEqual((await event).getType(), Event.NODE_DELETED);
  b.close();
  console.log('the client works');
}

main();
