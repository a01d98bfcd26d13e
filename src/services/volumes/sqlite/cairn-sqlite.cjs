// For `node -r`: loads libcairn-sqlite.so into the program's better-sqlite3, which LD_PRELOAD does not reach.
const fs = require('fs');

// NODE_OPTIONS also reaches programs that have no database, and the scripts that are just installing better-sqlite3.
function open(from) {
  try {
    const Database = require(require.resolve('better-sqlite3', { paths: [fs.realpathSync(from)] }));
    return new Database(':memory:');
  } catch {
    return undefined;
  }
}

const loader = open(process.argv[1]) ?? open('.');
const beside = `${__dirname}/libcairn-sqlite.so`;
loader?.loadExtension(fs.existsSync(beside) ? beside : 'libcairn-sqlite.so').close();
