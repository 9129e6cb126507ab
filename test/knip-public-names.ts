// A preprocessor of knip's report; see knip.ts.
import { relative } from 'node:path'
import type { Preprocessor } from 'knip'
import { exportsOf, packages } from './package-tree.ts'
import { root } from './source-tree.ts'

/** Each public name as `FILE NAME`, both where its entry exports it and where it is declared. */
const publicNames = new Set(
  packages
    .flatMap(({ entries }) => [...entries.values()])
    .flatMap((entry) =>
      [...exportsOf(entry)].flatMap(([name, origin]) => [`${entry.path} ${name}`, `${origin.file.path} ${origin.name}`]),
    ),
)

/** Removes the public names from the unused exports: they are for users, whether or not this repository imports them. */
const withoutPublicNames: Preprocessor = (report) => {
  for (const kind of ['exports', 'types'] as const)
    for (const issues of Object.values(report.issues[kind]))
      for (const [key, { filePath, symbol }] of Object.entries(issues)) {
        if (!publicNames.has(`${relative(root, filePath).replaceAll('\\', '/')} ${symbol}`)) continue
        delete issues[key]
        report.counters[kind]--
      }
  return report
}

export default withoutPublicNames
