import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { PluginKind } from '@heddle/api/utilities'
import { installFiles } from '../packages/install-settings.ts'
import { CLI_FOLDER, CLI_MANIFEST, jsonText, type Manifest } from '../packages/manifest.ts'
import { heddlePackages } from '../packages/specifiers.ts'
import type { Template } from './templates.ts'

/** Node runs the tests as TypeScript, so the sources use only syntax that it can strip. */
export const TSCONFIG = {
  compilerOptions: {
    target: 'ES2024',
    module: 'NodeNext',
    types: ['node'],
    strict: true,
    erasableSyntaxOnly: true,
    verbatimModuleSyntax: true,
    rewriteRelativeImportExtensions: true,
    skipLibCheck: true,
    declaration: true,
    rootDir: 'src',
    outDir: 'dist',
  },
  include: ['src'],
}

const TEST = `import { conformance } from '@heddle/testkit'
import plugin from '../src/index.ts'

// Runs the suite of the plugin's port, and then a network that uses the plugin.
conformance(plugin, { options: {} })
`

export const COMPILER_PACKAGES = { '@types/node': '^24.0.0', typescript: '^5.9.0' }

/** Creates files, by their paths below a folder. It overwrites none. */
export function writeFiles(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text, { flag: 'wx' })
  }
}

/** Returns the files of a new plugin package, by their paths below its folder. */
export async function packageFiles(
  name: string,
  kind: PluginKind,
  template: Template,
  folder: string,
  manager: string,
): Promise<Record<string, string>> {
  return {
    ...installFiles(await manifest(name, template, folder)),
    'tsconfig.json': jsonText(TSCONFIG),
    '.gitignore': 'node_modules\ndist\n',
    'README.md': readme(name, kind, template, manager),
    'src/index.ts': readFileSync(join(CLI_FOLDER, 'templates', template.file), 'utf8').replaceAll('PLUGIN_NAME', name),
    'test/conformance.test.ts': TEST,
  }
}

async function manifest(name: string, template: Template, folder: string): Promise<Manifest> {
  const peers = ['@heddle/api', ...(template.imports ?? [])]
  return {
    name,
    version: '0.1.0',
    description: `A Heddle plugin that ${template.does}`,
    keywords: ['heddle-plugin'],
    type: 'module',
    engines: CLI_MANIFEST.engines,
    exports: { '.': { types: './dist/index.d.ts', default: './dist/index.js' } },
    main: './dist/index.js',
    files: ['dist'],
    scripts: { build: 'tsc', prepack: 'tsc', test: 'tsc && node --test' },
    peerDependencies: Object.fromEntries(peers.map((each) => [each, `^${CLI_MANIFEST.version}`])),
    devDependencies: {
      ...(await heddlePackages([...peers, '@heddle/sdk', '@heddle/testkit'], folder)),
      ...COMPILER_PACKAGES,
    },
  }
}

function readme(name: string, kind: PluginKind, { does, requires, commands = [] }: Template, manager: string): string {
  const choice = `{ use: '${name}', options: {} }`
  const selection = kind === 'service' ? `peerServices:\n  mine: ${choice}` : `${kind}: ${choice}`
  return `# ${name}

A Heddle plugin that ${does}. The implementation is in src/index.ts.

\`\`\`sh
${manager} install
${manager} test # builds the plugin and runs the conformance suite
${commands.map((line) => `${line}\n`).join('')}\`\`\`

To use it, install it next to \`@heddle/sdk\` and select it in network.yaml:

\`\`\`yaml
${requires === undefined ? '' : `${requires}\n`}${selection}
\`\`\`
`
}
