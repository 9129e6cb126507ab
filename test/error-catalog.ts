import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { filesBelow, root } from './source-tree.ts'

/** The errors that a correct application can receive in normal operation, and how it should respond. */
const APPLICATION_ERRORS: readonly (readonly [codes: readonly string[], situation: string, response: string])[] = [
  [
    ['ENDORSE_REFUSED', 'EVALUATE_REFUSED'],
    'The call was refused',
    "The contract threw an error, or a peer did not allow the call. Nothing has changed, so show the reason to your user. `data.details` has each peer's answer.",
  ],
  [
    ['TRANSACTION_CONFLICT'],
    'Another transaction came first',
    'Your transaction read a record that another transaction then changed, so yours had no effect. Call the function again, or let the option `retryConflicts` do that for you.',
  ],
  [
    ['TRANSACTION_INVALID'],
    'The transaction is invalid',
    'The transaction reached a block, but the peers rejected it, for example because an organization had not endorsed it. It had no effect. `data.status` has the [validation code](glossary.md#validation-code), which says why.',
  ],
  [
    ['OUTCOME_UNKNOWN', 'COMMIT_STATUS_TIMEOUT', 'COMMIT_STATUS_UNAVAILABLE'],
    'The outcome is unknown',
    'The transaction was sent, but no answer arrived, so it may still commit. Ask for its commit status, or send the same signed transaction again. **Do not call the function again.** That would create a second transaction, and a payment, for example, could be made twice.',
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
    'Nodes are down or busy',
    'Nothing has changed, so it is safe to repeat the call. Wait a little longer before each attempt.',
  ],
  [
    ['SUBMIT_REFUSED'],
    'The orderers refused the transaction',
    'The transaction is too large, for example, or its sender may not write to the channel. Sending it again will not help. `data.details` has the reason.',
  ],
  [
    ['EVENTS_UNAVAILABLE'],
    'An event stream was interrupted',
    'Open the stream again from your [checkpoint](glossary.md#checkpoint), so that you miss no event.',
  ],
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
    families.set(family, [...(families.get(family) ?? []), `- \`${code}\` (${duty}): ${meaning}`])
  }
  const sections = [...families]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([family, rows]) => `### ${family}\n\n${rows.join('\n')}\n`)
  const situations = APPLICATION_ERRORS.map(([codes, situation, response]) => {
    const unknown = codes.find((code) => !errorCatalog.has(code))
    if (unknown !== undefined) throw new Error(`${unknown} is not a declared error code`)
    return `### ${situation}\n\n${codes.map((code) => `\`${code}\``).join(', ')}\n\n${response}`
  })
  return `# Errors

When a call fails, Heddle throws a \`HeddleError\`. Its \`message\` is for people, and may change between releases. Your code should look at these fields:

- \`code\` names the error, such as \`TRANSACTION_CONFLICT\`. This page lists every code.
- \`duty\` says [what the caller should do](#duties), such as \`retry\`.
- \`data\` has the details, such as the ID of the transaction.

A message can quote a chaincode or another node, so its control characters are escaped, as in \`\\u001b\`, and it is safe to print. Line ends and tabs stay. \`data\` and
\`toJSON()\` have the exact text.

Related codes share a class, such as \`EndorseError\`. You can test for a class with \`instanceof\`, even if your project has several copies of Heddle.

## Errors that an application must handle

Even a correct application meets the following situations, because other users write at the same time and nodes can fail.

${situations.join('\n\n')}

## Duties

You do not need a branch for each of the other codes. Every error has one of six duties, so handle it by its duty:

| Duty | Meaning |
| --- | --- |
| \`retry\` | Nothing happened. Retry the same call |
| \`ask-status\` | The outcome is unknown. Request the commit status, and resend only the same bytes |
| \`fix-input\` | An argument is wrong. The same call will fail again |
| \`fix-config\` | The network's configuration is wrong |
| \`fix-chaincode\` | The chaincode misbehaved |
| \`tell-operator\` | A node has stopped or cannot continue. An operator must investigate |

## All error codes

Each code is followed by its duty and its meaning. \`npm run docs:reference\` generates this page from the code, and a test checks that it is up to date.

${sections.join('\n')}`
}
