// For `node -r`: loads libcairn-sqlite.so, which is beside this file, into the program's better-sqlite3.
const program = require('path').resolve(process.argv[1] || '.');
let module_path;
try {
  const real = require('fs').existsSync(program) ? require('fs').realpathSync(program) : program;
  module_path = require.resolve('better-sqlite3', { paths: [real, process.cwd()] });
} catch {
  // NODE_OPTIONS also reaches npm and other programs that have no database.
}
if (module_path) new (require(module_path))(':memory:').loadExtension(`${__dirname}/libcairn-sqlite.so`).close();
