// For `node -r`: loads libcairn-sqlite.so into the program's better-sqlite3, which LD_PRELOAD does not reach.
const fs = require('fs');

// NODE_OPTIONS also reaches npm and other programs that have no database.
function find(from) {
  try {
    return require.resolve('better-sqlite3', { paths: [fs.realpathSync(from)] });
  } catch {
    return undefined;
  }
}

const found = find(process.argv[1]) ?? find('.');
const beside = `${__dirname}/libcairn-sqlite.so`;
if (found) new (require(found))(':memory:').loadExtension(fs.existsSync(beside) ? beside : 'libcairn-sqlite.so').close();
