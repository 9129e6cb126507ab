/** The options of the runtime for chaincode that the peer builds and starts. */
export interface ProcessOptions {
  /** Allows what no mechanism confines: Go and Java chaincode, and the build scripts of any project. Default: false. */
  readonly unconfined: boolean
  /** Lets npm run the install scripts of a package and its dependencies. Requires `unconfined`. Default: false. */
  readonly installScripts: boolean
  /** The OS user that runs builds and chaincode, as a name or `UID:GID`. Default: the peer's user. */
  readonly user?: string
  /** The folder for builds, relative to the config file. Default: `chaincodes/builds` in the peer's data folder. */
  readonly folder?: string
  /** Additional environment variables for builds and chaincode. */
  readonly env: Readonly<Record<string, string>>
  /** How long a build may take, in milliseconds. */
  readonly buildTimeout: number
  /** How long a process may take to register, in milliseconds. */
  readonly startTimeout: number
  /** Set by `heddle dev`. It implies `unconfined`, and builds inherit the user's whole environment. Default: false. */
  readonly development: boolean
}

export const DEFAULT_PROCESS_OPTIONS: ProcessOptions = Object.freeze({
  unconfined: false,
  installScripts: false,
  env: {},
  // A first build downloads and compiles all dependencies.
  buildTimeout: 900_000,
  startTimeout: 120_000,
  development: false,
})

/** Whether a project's own code may run without confinement. */
export function allowsUnconfined({ unconfined, development }: ProcessOptions): boolean {
  return unconfined || development
}
