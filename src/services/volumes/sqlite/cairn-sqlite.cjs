// For `node -r`: loads libcairn-sqlite.so into node:sqlite and better-sqlite3, which LD_PRELOAD does not reach.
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

// Node 22.13 or later. Its warning that the module is experimental would also reach programs that never use it.
function openBuiltIn() {
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return new (require('node:sqlite').DatabaseSync)(':memory:', { allowExtension: true });
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}

const beside = `${__dirname}/libcairn-sqlite.so`;
for (const loader of [open(process.argv[1]) ?? open('.'), openBuiltIn()]) {
  loader?.loadExtension?.(fs.existsSync(beside) ? beside : 'libcairn-sqlite.so');
  loader?.close();
}
