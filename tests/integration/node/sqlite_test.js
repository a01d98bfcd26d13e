// A program as the users of better-sqlite3 write it. It knows nothing of volumes.
const assert = require('assert');
const { Worker, isMainThread, workerData } = require('worker_threads');
const Database = require('better-sqlite3');

const path = isMainThread ? process.argv[2] : workerData;
const db = new Database(path, { timeout: 180000 });
db.pragma('journal_mode = WAL');

async function main() {
  db.exec('create table cats(name text primary key, age); create table visits(n); insert into visits values(0)');
  const insert = db.prepare('insert into cats values(@name, @age)');
  const insertMany = db.transaction((cats) => cats.forEach((cat) => insert.run(cat)));
  insertMany(Array.from({ length: 1000 }, (_, age) => ({ name: `cat ${age}`, age })));
  assert.throws(() => insertMany([{ name: 'new', age: 1 }, { name: 'cat 1', age: 1 }]), /UNIQUE/);
  await Promise.all([1, 2].map(() => new Promise((resolve, reject) => {
    new Worker(__filename, { workerData: path }).on('exit', resolve).on('error', reject);
  })));
  await db.backup(`${path}.copy`);
  const copy = new Database(`${path}.copy`);
  console.log(copy.prepare('select count(*), (select n from visits) from cats').raw().get().join(' '));
}

if (isMainThread) {
  main();
} else {
  for (let i = 0; i < 20; i++) db.exec('update visits set n = n + 1');
}
