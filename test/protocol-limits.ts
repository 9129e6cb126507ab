import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as limits from '../packages/api/src/model/protocol-limits.ts'
import { root } from './source-tree.ts'

export const PROTOCOL_LIMITS_PAGE = 'docs/reference/protocol-limits.md'

const INTRODUCTION = `# Protocol limits

These limits decide whether a transaction is valid. They cannot be configured, because every node of a channel must apply the same values:
peers with different values would disagree about the same block.

\`npm run docs:reference\` generates this page from [protocol-limits.ts](../../packages/api/src/model/protocol-limits.ts).
`

/** Returns the reference page, with one table for each heading of the source file. */
export function renderProtocolLimits(): string {
  const source = readFileSync(join(root, 'packages/api/src/model/protocol-limits.ts'), 'utf8')
  let page = INTRODUCTION
  for (const [, heading, comment, name] of source.matchAll(/^\/\/ # ([^\n]+)|^\/\*\*(.*?)\*\/\nexport const (\w+)/gms)) {
    if (heading !== undefined) page += `\n## ${heading}\n\n| Limit | Value | Meaning |\n| --- | --- | --- |\n`
    else
      page += `| \`${name}\` | ${formatValue(name as keyof typeof limits)} | ${comment!.replace(/\s*\n \*?\s*/g, ' ').trim()} |\n`
  }
  return page
}

function formatValue(name: keyof typeof limits): string {
  const value = { ...limits }[name]
  const power = name.includes('BYTES') ? [3, 2, 1].find((each) => value % 1024 ** each === 0) : undefined
  return power === undefined ? value.toLocaleString('en-US') : `${value / 1024 ** power} ${' KMG'[power]}iB`
}
