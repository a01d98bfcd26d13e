// Hands out tickets. Each has a number, a random id, the id of the one before, and the time.
//
//     cairn pair tickets --save-line SAVE -- node tickets.js
const crypto = require('crypto');
const readline = require('readline');

let last; // the first line sets it

readline.createInterface({input: process.stdin}).on('line', (line) => {
  if (!last) {
    last = line ? JSON.parse(line) : {number: 0, id: '0'};
    console.log('ready');
  } else if (line === 'SAVE') {
    console.log(JSON.stringify(last));
  } else {
    const before = last.id;
    last = {number: last.number + 1, id: crypto.randomUUID()};
    console.log(last.number, last.id, before, Date.now(), line);
  }
});
