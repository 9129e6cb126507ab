// Supervision and authentication of chaincode processes, with Node's fabric-shim started as Go and Java chaincode is.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:http2'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { ChaincodeID, ChaincodeMessage, ChaincodeMessageType } from '@heddle/api/model'
import { silentLogger, systemClock } from '@heddle/api/utilities'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { frame } from '../../src/grpc/frame-reader.ts'
import { DEFAULT_PROCESS_OPTIONS } from '../../src/processes/options.ts'
import { Supervisor } from '../../src/processes/supervisor.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-processes-'))
})
afterAll(() => rm(folder, { recursive: true }))

async function supervise(name: string, code: string, startTimeout = 400_000): Promise<Supervisor> {
  const file = join(folder, `${name}.cjs`)
  await writeFile(file, code)
  return new Supervisor({
    ...{ name, id: `${name}:1`, mspId: 'Org1MSP', user: undefined, clock: systemClock, logger: silentLogger },
    options: { ...DEFAULT_PROCESS_OPTIONS, startTimeout },
    launch: () => ({ command: process.execPath, args: [file], cwd: folder, transport: 'grpc' }),
    closed: async () => {},
  })
}

/** Registers at a peer and returns whether it answered with a message. */
async function register(address: string, id: string): Promise<boolean> {
  const session = connect(`http://${address}`)
  const headers = { ':method': 'POST', ':path': '/protos.ChaincodeSupport/Register', 'content-type': 'application/grpc' }
  const call = session.request({ ...headers, te: 'trailers' })
  call.write(frame(ChaincodeMessage.encode({ type: ChaincodeMessageType.REGISTER, payload: ChaincodeID.encode({ name: id }) })))
  const isAccepted = await new Promise<boolean>((resolve, reject) => {
    call.on('data', () => resolve(true)).on('end', () => resolve(false))
    call.on('error', reject)
  })
  session.destroy()
  return isAccepted
}

it('accepts only the ID that it gave to the process, and only once', async () => {
  const shim = createRequire(import.meta.url).resolve('fabric-shim')
  const supervisor = await supervise(
    'guarded',
    `const fs = require('node:fs')
    const { CORE_PEER_ADDRESS, CORE_CHAINCODE_ID_NAME } = process.env
    fs.writeFileSync('started', CORE_PEER_ADDRESS + ' ' + CORE_CHAINCODE_ID_NAME + ' end')
    const timer = setInterval(() => {
      if (!fs.existsSync('proceed')) return
      clearInterval(timer)
      require(${JSON.stringify(shim)}).start({ Init() {}, Invoke() {} })
    }, 20)`,
  )
  try {
    const started = supervisor.start()
    started.catch(() => {})
    await expect.poll(() => readFile(join(folder, 'started'), 'utf8'), { timeout: 300_000 }).toMatch(/end$/)
    const [address, id] = (await readFile(join(folder, 'started'), 'utf8')).split(' ') as [string, string]
    for (const guess of ['guarded', 'guarded:1', `guarded:${'0'.repeat(64)}`]) expect(await register(address, guess)).toBe(false)
    await writeFile(join(folder, 'proceed'), '')
    await started
    expect(await register(address, id)).toBe(false)
  } finally {
    await supervisor.chaincode.close()
  }
})

it('reports the status and output of a process that ends before it registers, without its ID', async () => {
  const supervisor = await supervise(
    'failing',
    `console.error('no luck as', process.env.CORE_CHAINCODE_ID_NAME); process.exitCode = 3`,
  )
  await expect(supervisor.start()).rejects.toThrow(/exited with status 3:\nno luck as failing:\*\*\*$/)
})

it('kills a process that does not register in time', async () => {
  const supervisor = await supervise('silent', 'setInterval(() => {}, 1000)', 100)
  await expect(supervisor.start()).rejects.toThrow('did not register within 100 ms')
})

it('leaves neither a child nor its descendants behind after SIGKILL', async () => {
  const child = import.meta.resolve('@heddle/chaincode-node')
  // Each process holds a connection open, so its end is an event.
  const closed: Promise<unknown>[] = []
  const server = createServer((socket) =>
    closed.push(new Promise((resolve) => socket.on('error', () => {}).on('close', resolve))),
  )
  await once(server.listen(join(folder, 'alive.sock')), 'listening')
  const hold = `require('node:net').connect('alive.sock').on('error', () => {}); setInterval(() => {}, 1000)`
  const parent = `${hold}; require('node:child_process').spawn(process.execPath, ['-e', ${JSON.stringify(hold)}])`
  const options = { command: process.execPath, args: ['-e', parent], cwd: folder, env: {} }
  const program = `import(${JSON.stringify(child)}).then(({ Child }) => new Child({ ...${JSON.stringify(options)}, onLine() {} }))`
  const peer = spawn(process.execPath, ['-e', program], { stdio: 'inherit' })
  try {
    await expect.poll(() => closed.length, { timeout: 300_000 }).toBe(2)
  } finally {
    peer.kill('SIGKILL')
    server.close()
  }
  await Promise.all(closed)
})
