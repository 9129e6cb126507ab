/** The modules that the sandbox provides itself. */
export type ProvidedModule = `sandbox:${
  | 'buffer'
  | 'console'
  | 'crypto'
  | 'process'
  | 'util'
  | 'core'
  | 'fabric-logger'
  | 'fabric-shim'
  | 'fabric-policy'
  | 'empty'}`

/** A module of a chaincode, in CommonJS form. */
export interface ProgramModule {
  readonly code: string
  /** The IDs of the imported modules, by specifier. */
  readonly imports: ReadonlyMap<string, string>
  /** The source maps, as JSON, that lead from `code` back to what the author wrote, in that order. */
  readonly sourceMaps: readonly string[]
}

/** What fabric-shim needs to run the contracts of a project. */
export interface ContractSupport {
  /** The ID of the module with its ChaincodeFromContract. */
  readonly dispatcher: string
  /** The project's metadata.json. */
  readonly metadata: string
  readonly title: string | undefined
  readonly version: string | undefined
}

/**
 * All code of a chaincode. A module's ID is its path relative to the project, so a program, and the fuel that it
 * uses, do not depend on where the project is.
 */
export interface Program {
  readonly main: string
  readonly modules: ReadonlyMap<string, ProgramModule>
  readonly contracts: ContractSupport | undefined
}
