import { renderCliReference } from './cli-reference.ts'
import { renderConfigReference } from './config-reference.ts'
import { renderErrorCatalog } from './error-catalog.ts'
import { PROTOCOL_LIMITS_PAGE, renderProtocolLimits } from './protocol-limits.ts'

/** The pages that are generated from the code. They are committed, so that links to them work on GitHub as well as on the site. */
export const REFERENCE_PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'docs/errors.md': renderErrorCatalog,
  'docs/reference/cli.md': renderCliReference,
  'docs/reference/configuration.md': renderConfigReference,
  [PROTOCOL_LIMITS_PAGE]: renderProtocolLimits,
}
