import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork } from '@heddle/sdk'
import { takeLock } from '@heddle/storage'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import chaincode from '../src/chaincode.ts'
import { clearDataFolder } from '../src/data-folder.ts'
import { type LettersFile, readLetters } from '../src/letters-file.ts'
import { createReporter, type Step } from '../src/reporter.ts'
import { runScenario } from '../src/scenario.ts'
import { collections } from './collections.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-letters-'))
})
afterAll(() => rm(folder, { recursive: true }))

const shipped = JSON.parse(await readFile(new URL('../letters.json', import.meta.url), 'utf8'))

/** Writes a modified copy of the example's letters file and reads it back. */
async function letters(change: (file: typeof shipped) => void, prefix = ''): Promise<ReturnType<typeof readLetters>> {
  const file = structuredClone(shipped)
  change(file)
  const path = join(folder, 'letters.json')
  await writeFile(path, prefix + JSON.stringify(file))
  return readLetters(path)
}

/** Runs the scenario for a letters file on an in-memory network. */
async function runInMemory(
  file: LettersFile,
): Promise<{ steps: Step[]; facts: string[]; unexpected: readonly Step[]; chain: string }> {
  await using network = await createNetwork({
    organizations: ['ImporterBank', 'ExporterBank', 'Carrier'],
    chaincodes: { letters: { chaincode, endorsement: "AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')", collections } },
  })
  const steps: Step[] = []
  const facts: string[] = []
  const { unexpected } = await runScenario(
    {
      importerBank: network.gateway('ImporterBank'),
      exporterBank: network.gateway('ExporterBank'),
      carrier: network.gateway('Carrier'),
      waitForBlock: async (block) => void (await Promise.all(network.peers.map((peer) => peer.reach('main', block + 1)))),
      injectFault: async () => {},
    },
    file,
    { heading() {}, note() {}, step: (step) => steps.push(step), facts: (given) => facts.push(...given.flat()) },
  )
  let chain = ''
  for await (const block of network.peer('peer0.carrier').blocks('main')) chain += Buffer.from(block.encode()).toString()
  return { steps, facts, unexpected, chain }
}

it("the carrier's blocks have the parties of a letter, but no terms, balance, salt or reason for a refusal", async () => {
  const file = await letters(() => {})
  const { chain, unexpected } = await runInMemory(file)
  expect(unexpected).toEqual([])
  for (const { applicant } of file.letters) expect(chain).toContain(applicant)
  const terms = file.letters.flatMap(({ amount, amendTo = amount, goods }) => [amount, amendTo, goods])
  const reasons = file.letters.flatMap(({ discrepancy }) => discrepancy ?? [])
  expect(reasons).not.toEqual([])
  for (const secret of [...terms, ...Object.values(file.accounts), ...reasons, '$salt'])
    expect(chain.includes(String(secret)), String(secret)).toBe(false)
})

describe('a custom letters file', () => {
  it('refuses to issue a letter that cannot be paid, and continues', async () => {
    const file = await letters(({ accounts }) => {
      accounts.ImporterBankMSP = 31_000_000
    })
    const { facts, steps, unexpected } = await runInMemory(file)
    expect(unexpected).toEqual([])
    expect(steps.at(-1)).toMatchObject({
      code: 'ENDORSE_REFUSED',
      reason: expect.stringContaining('[NotCovered] {"free":13100000,"needed":30500000}'),
    })
    expect(facts).toEqual(['ImporterBank', '131,000.00', 'ExporterBank', '229,000.00'])
  })

  it('shows the largest amounts to the cent', async () => {
    const file = await letters((changed) => {
      changed.accounts = { ImporterBankMSP: 2 ** 53 - 10, ExporterBankMSP: 5 }
      changed.letters = [{ ...shipped.letters[0], amount: 2 ** 53 - 11, amendTo: undefined }]
    })
    const { facts, steps, unexpected } = await runInMemory(file)
    expect(unexpected).toEqual([])
    expect(steps[0]?.description).toBe('ImporterBank opens an account of 90,071,992,547,409.82')
    expect(facts).toEqual(['ImporterBank', '0.01', 'ExporterBank', '90,071,992,547,409.86'])
  })

  it('may start with a byte order mark', async () => {
    expect(await letters(() => {}, '\uFEFF')).toMatchObject({ letters: [{ id: 'LC-2041' }, {}, {}] })
  })

  it.each([
    ['an invalid ledger key', { letters: [{ ...shipped.letters[0], id: 'a\u0000b' }] }, 'letters[0].id'],
    ['a terminal escape sequence', { letters: [{ ...shipped.letters[0], goods: '\u001b[2J' }] }, 'letters[0].goods'],
    ['an empty account name', { accounts: { ...shipped.accounts, '': 5 } }, 'each name in accounts'],
    ['a total above the safe integer range', { accounts: { ...shipped.accounts, ExporterBankMSP: 2 ** 53 - 1 } }, 'accounts'],
  ])('is rejected with the field name for %s', async (_what, changed, place) => {
    const message = expect.stringContaining(`${place} must be`)
    await expect(letters((file) => Object.assign(file, changed))).rejects.toMatchObject({ code: 'LETTERS_FILE_INVALID', message })
  })
})

describe('the data folder of the last run', () => {
  it("is cleared of Heddle's files only", async () => {
    const data = join(folder, 'data')
    await mkdir(join(data, 'nodes', 'peer0.carrier'), { recursive: true })
    await writeFile(join(data, 'notes.txt'), 'mine')
    await clearDataFolder(data)
    // In a container the lock uses a folder, which is kept because another process may be about to lock it.
    expect((await readdir(data)).filter((name) => name !== 'LOCK.heddle.held')).toEqual(['notes.txt'])
  })

  it('is left alone while that run is active', async () => {
    const data = join(folder, 'busy')
    await mkdir(join(data, 'nodes'), { recursive: true })
    const lock = await takeLock(data)
    await expect(clearDataFolder(data)).rejects.toMatchObject({ code: 'DISK_LOCKED' })
    expect(await readdir(data)).toContain('nodes')
    await lock.release()
  })
})

it.each([80, 108])('prints a step without wrapping on a terminal of %i columns', (columns) => {
  let shown = ''
  const write = (text: string): boolean => {
    shown += text
    return true
  }
  const reporter = createReporter('terminal', { columns, write } as unknown as NodeJS.WritableStream)
  const description = 'importer’s bank issues it, both banks endorse'
  const outcome = { outcome: 'valid', code: 'ENDORSEMENT_POLICY_FAILURE', asExpected: true } as const
  reporter.step({ description, ...outcome, endorsers: ['ImporterBank', 'ExporterBank'], block: 10_000, milliseconds: 1234.5 })
  reporter.facts([['content hash', 'f'.repeat(64)]])
  // biome-ignore lint/suspicious/noControlCharactersInRegex: ANSI color codes
  const lines = shown.replace(/\u001b\[[0-9;]*m/g, '').split('\n')
  expect(lines.length).toBe(columns === 80 ? 5 : 4)
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(columns)
})
