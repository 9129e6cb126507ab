// `@heddle/sdk/version-check`: importing it throws INSTALL_MIXED_VERSIONS if the SDK's packages are of different versions. The SDK
// does this itself, but only once its modules have been linked. A program that imports the SDK dynamically can check before that.

import { checkVersions } from '../package-versions.ts'

checkVersions()
