import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { filesBelow, root } from './source-tree.ts'

/** The errors that a correct application can receive in normal operation, and how it should respond. */
const APPLICATION_ERRORS: readonly (readonly [codes: readonly string[], situation: string, response: string])[] = [
  [
    ['ENDORSE_REFUSED', 'EVALUATE_REFUSED'],
    'The chaincode or a peer rejected the call',
    'Report it; `data.details` has the responses',
  ],
  [
    ['TRANSACTION_CONFLICT'],
    'Another transaction changed a key that this one read',
    'Submit a new proposal, or use the option `retryConflicts`',
  ],
  [['TRANSACTION_INVALID'], 'The transaction was ordered but is invalid', 'Report it; `data.status` has the validation code'],
  [
    ['OUTCOME_UNKNOWN', 'COMMIT_STATUS_TIMEOUT', 'COMMIT_STATUS_UNAVAILABLE'],
    'The transaction may or may not commit',
    'Request its commit status, or resubmit the same transaction. **Do not endorse it again**: both could commit',
  ],
  [
    [
      'ENDORSE_UNAVAILABLE',
      'ENDORSE_TIMEOUT',
      'EVALUATE_UNAVAILABLE',
      'EVALUATE_TIMEOUT',
      'SUBMIT_UNAVAILABLE',
      'GATEWAY_OVERLOADED',
    ],
    'Nodes are down or busy, and nothing was ordered',
    'Retry with backoff',
  ],
  [['SUBMIT_REFUSED'], 'The ordering service rejected the transaction permanently', 'Report it; `data.details` has the reason'],
  [['EVENTS_UNAVAILABLE'], 'An event stream was interrupted', 'Resume from the checkpoint'],
]

/** Returns whether a source file declares errors of the product. Outside its `errors.ts`, the testkit declares only those of its test plugins. */
function declaresErrors(path: string): boolean {
  if (/\/src\/.*\berrors\.ts$/.test(path)) return true
  if (!/^packages\/(?!testkit\/)[^/]+\/src\/.*(?<!\.test)\.ts$/.test(path)) return false
  return readFileSync(join(root, path), 'utf8').includes('extends errorFamily(')
}

/** Loads every file that declares errors and renders the contents of docs/errors.md. */
export async function renderErrorCatalog(): Promise<string> {
  for (const path of filesBelow('packages')) {
    if (declaresErrors(path)) await import(pathToFileURL(join(root, path)).href)
  }
  const { errorCatalog } = (await import(
    pathToFileURL(join(root, 'packages/api/src/model/errors.ts')).href
  )) as typeof import('../packages/api/src/model/errors.ts')
  const families = new Map<string, string[]>()
  for (const [code, { family, duty, meaning }] of [...errorCatalog].sort(([a], [b]) => (a < b ? -1 : 1))) {
    families.set(family, [...(families.get(family) ?? []), `| \`${code}\` | ${duty} | ${meaning.replaceAll('|', '\\|')} |`])
  }
  const sections = [...families]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([family, rows]) => `### ${family}\n\n| Code | Duty | Meaning |\n| --- | --- | --- |\n${rows.join('\n')}\n`)
  const applicationRows = APPLICATION_ERRORS.map(([codes, situation, response]) => {
    const unknown = codes.find((code) => !errorCatalog.has(code))
    if (unknown !== undefined) throw new Error(`${unknown} is not a declared error code`)
    return `| ${codes.map((code) => `\`${code}\``).join(', ')} | ${situation} | ${response} |`
  })
  return `# Errors

## Errors that an application must handle

A correct application can receive these errors in normal operation. Handle any other by its [duty](#duties).

| Code | Situation | Response |
| --- | --- | --- |
${applicationRows.join('\n')}

## Duties

Every error that Heddle throws on purpose is a \`HeddleError\`. It has a class for its family (\`instanceof\` works, even across copies of the package),
a stable \`code\`, machine-readable \`data\`, and a \`duty\`, which says what the caller should do:

| Duty | Meaning |
| --- | --- |
| \`retry\` | Nothing happened. Retry the same call |
| \`ask-status\` | The outcome is unknown. Request the commit status, and resend only the same bytes |
| \`fix-input\` | An argument is wrong. The same call will fail again |
| \`fix-config\` | The network's configuration is wrong |
| \`fix-chaincode\` | The chaincode misbehaved |
| \`tell-operator\` | A node has stopped or cannot continue. An operator must investigate |

## All error codes

\`npm run docs:errors\` generates this page from the code, and a test checks that it is up to date.

${sections.join('\n')}`
}
