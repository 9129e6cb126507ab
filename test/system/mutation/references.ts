// The implementations that are mutated. This module imports them late, so that a source can be replaced first.
import { type ConformanceOptions, conformance, type TestApi, transportConformance } from '@heddle/testkit'

interface Reference {
  readonly files: readonly string[]
  /** The modules through which `register` imports the files. */
  readonly importers?: readonly string[]
  /** The number of mutants to try. Default: all. */
  readonly sample?: number
  /** The suites that may kill a mutant. Default: all. A survivor runs each of them. */
  readonly suites?: RegExp
  /** A longer time before a mutant counts as hanging, if it can also just be slow. */
  readonly hangMs?: number
  register(api: TestApi): Promise<void>
}

export const urlOf = (file: string): URL => new URL(`../../../${file}`, import.meta.url)

const PORT_ONLY = /^(?!network)/

function plugin(file: string, options: ConformanceOptions = {}, exported = 'default'): Reference['register'] {
  return async (api) => {
    conformance((await import(urlOf(file).href))[exported], { ...api, ...options })
  }
}

function template(name: string, options?: ConformanceOptions): Reference {
  const file = `packages/cli/templates/${name}.ts`
  return { files: [file], register: plugin(file, options) }
}

export const REFERENCES: Readonly<Record<string, Reference>> = {
  'state-db': template('state-db'),
  'block-store': template('block-store'),
  'chaincode-runtime': template('chaincode-runtime'),
  dissemination: template('dissemination'),
  'ordered-log': { ...template('ordering'), sample: 24, suites: /^ordered log/ },
  'leader-protocol': {
    files: ['examples/replicated-ordering/src/paxos.ts'],
    importers: ['examples/replicated-ordering/src/index.ts'],
    sample: 12,
    hangMs: 30_000,
    suites: /^ordering/,
    register: plugin('examples/replicated-ordering/dist/index.js'),
  },
  identity: {
    files: ['x509-membership', 'principals'].map((name) => `packages/identity-x509/src/msp/${name}.ts`),
    importers: ['packages/identity-x509/src/msp/x509-identity-provider.ts'],
    sample: 24,
    suites: PORT_ONLY,
    register: plugin('packages/identity-x509/dist/msp/x509-identity-provider.js', {}, 'x509Identity'),
  },
  transport: {
    files: ['packages/api/src/transport/in-process-transport.ts'],
    sample: 24,
    async register(api) {
      const { InProcessHub } = await import(urlOf('packages/api/dist/transport/in-process-transport.js').href)
      const maxMessageBytes = 64 << 10
      const create = async () => {
        const hub = new InProcessHub({ maxMessageBytes })
        const node = (name: string) => hub.connect({ name, identity: Buffer.from(name) })
        const [a, b] = [node('a'), node('b')]
        await Promise.all([a.start(), b.start()])
        return { a, b, dispose: () => a.stop().then(() => b.stop()) }
      }
      transportConformance(api, { name: 'in process', tooLarge: maxMessageBytes + 1, create })
    },
  },
  'certificate-authority': {
    files: ['packages/ca/src/client.ts', 'packages/ca/src/host-registry.ts'],
    importers: ['packages/ca/src/index.ts', 'packages/ca/src/service.ts'],
    sample: 24,
    suites: PORT_ONLY,
    register: plugin('packages/ca/dist/index.js'),
  },
  service: { ...template('service', { contents: (service) => service.status!() }), suites: PORT_ONLY },
}
