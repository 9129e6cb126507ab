import { expect, it } from 'vitest'
import { parseStartScript } from './start-script.ts'

const SHIM = { file: undefined, args: ['start'], flags: [], env: {} }
const scripts = { serve: 'B=2 node server.js', loop: 'npm run loop' }

it.each([
  ['fabric-chaincode-node start', SHIM],
  ['set -x && ./node_modules/.bin/fabric-chaincode-node start', SHIM],
  ['npm run build && fabric-chaincode-node server --chaincode-address=$ADDRESS --chaincode-id=$ID', SHIM],
  ['fabric-chaincode-node start --module-path lib', { ...SHIM, args: ['start', '--module-path', 'lib'] }],
  ['cross-env NODE_ENV="a b" fabric-chaincode-node start', { ...SHIM, env: { NODE_ENV: 'a b' } }],
  ["node --no-warnings 'my file.js' -x", { file: 'my file.js', args: ['-x'], flags: ['--no-warnings'], env: {} }],
  ['A=1 npm run serve', { file: 'server.js', args: [], flags: [], env: { A: '1', B: '2' } }],
])('reads the start script %s', (script, command) => {
  expect(parseStartScript(script, scripts)).toEqual(command)
})

it.each([
  'node --allow-fs-read=/ index.js',
  'node -r ./first.js index.js',
  'node index.js | tee log',
  'cd lib && node index.js',
  'node $FILE',
  'ts-node src/index.ts',
  'npm run loop',
  'npm run constructor',
  '',
])("leaves the start script '%s' to a shell", (script) => {
  expect(parseStartScript(script, scripts)).toBeUndefined()
})
