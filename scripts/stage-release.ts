// `node scripts/stage-release.ts FOLDER REPOSITORY_URL REF`: copies the built packages into a new folder, ready for
// `npm pack --workspaces` or `npm publish --workspaces`. The sources name no repository, so this adds the links to the one on GitHub that
// publishes them. npm accepts a package with provenance only if it names that repository.
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { jsonText, readManifest } from '../packages/cli/src/packages/manifest.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const [destination, repository, ref] = process.argv.slice(2)
if (!destination || existsSync(destination) || !repository?.startsWith('https://') || !ref) {
  process.stderr.write('Usage: node scripts/stage-release.ts NEW_FOLDER https://HOST/OWNER/REPOSITORY TAG_OR_COMMIT\n')
  process.exit(2)
}

/** Matches code, which must stay as it is, or else the target of a link to another file. */
const CODE_OR_LINK = /^```[\s\S]*?^```|`[^`\n]*`|(?<=\]\()(?![a-z]+:|#)([^)\s]+)/gm

/** A registry shows a README without the files around it. */
function withAbsoluteLinks(markdown: string, directory: string): string {
  return markdown.replace(CODE_OR_LINK, (code, target: string | undefined) => {
    if (target === undefined) return code
    const view = /\.(png|svg|gif|jpe?g|webp)$/.test(target) ? 'raw' : 'blob'
    return new URL(target, `${repository}/${view}/${ref}/${directory}/`).href
  })
}

// This is the `prepack` script of create-heddle. Scripts work only in the repository, so the copies have none.
await import('./pack-starter.ts')
for (const name of readdirSync(join(root, 'packages'))) {
  const directory = `packages/${name}`
  const [from, to] = [join(root, directory), join(destination, directory)]
  const { scripts, devDependencies, ...manifest } = readManifest(from)
  for (const path of ['LICENSE', ...(manifest.files as string[])])
    if (!path.startsWith('!')) cpSync(join(from, path), join(to, path), { recursive: true })
  const links = {
    homepage: `${repository}/tree/${ref}/${directory}#readme`,
    bugs: { url: `${repository}/issues` },
    repository: { type: 'git', url: `git+${repository}.git`, directory },
  }
  writeFileSync(join(to, 'package.json'), jsonText({ ...manifest, ...links }))
  writeFileSync(join(to, 'README.md'), withAbsoluteLinks(readFileSync(join(from, 'README.md'), 'utf8'), directory))
}
writeFileSync(join(destination, 'package.json'), jsonText({ private: true, workspaces: ['packages/*'] }))
