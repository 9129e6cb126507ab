import process from 'node:process'
import type { ProcessOptions } from './options.ts'

/** What a program needs in order to start. */
const BASIC = /^(PATH|SystemRoot)$/i

/** The settings of proxies, trusted certificates and toolchains. */
const FOR_BUILDS =
  /^(HOME|USERPROFILE|(LOCAL)?APPDATA|TMPDIR|TE?MP|XDG_CACHE_HOME|(HTTPS?|NO)_PROXY|SSL_CERT_(FILE|DIR)|NODE_EXTRA_CA_CERTS|NPM_CONFIG_(REGISTRY|CACHE|USERCONFIG)|GO(ROOT|PATH|CACHE|MODCACHE|PROXY|PRIVATE|NOPROXY|SUMDB|NOSUMDB|FLAGS|TOOLCHAIN|ENV)|CGO_ENABLED|JAVA_HOME|MAVEN_(OPTS|ARGS)|GRADLE_(OPTS|USER_HOME))$/i

/** The variables that point into the home folder of the peer's user. */
const PERSONAL = /^(HOME|XDG_CACHE_HOME|NPM_CONFIG_(CACHE|USERCONFIG)|GO(PATH|CACHE|MODCACHE|ENV)|GRADLE_USER_HOME)$/i

/** Fabric's containers run in UTC. Those for Go and Node.js set no locale, which Node.js takes as `en-US`, as it does this one. */
const REGION = { TZ: 'UTC', LANG: 'C.UTF-8' }

function inherited(isWanted: (name: string) => boolean): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => isWanted(name)))
}

/**
 * Returns the environment of build tools.
 *
 * @param home the home folder of a separate user
 */
export function buildEnvironment({ development, env }: ProcessOptions, home: string | undefined): NodeJS.ProcessEnv {
  if (development) return { ...inherited((name) => !name.startsWith('LC_')), ...REGION, ...env }
  const own = inherited((name) => BASIC.test(name) || (FOR_BUILDS.test(name) && (home === undefined || !PERSONAL.test(name))))
  // The JVM ignores HOME.
  const separate = home === undefined ? {} : { HOME: home, JAVA_TOOL_OPTIONS: `-Duser.home="${home}"` }
  return { ...own, ...REGION, ...separate, ...env }
}

/** Returns the environment that Fabric gives to a chaincode (core/container/dockercontroller), without TLS. */
export function chaincodeEnvironment(id: string, mspId: string): NodeJS.ProcessEnv {
  return {
    ...inherited((name) => BASIC.test(name)),
    ...REGION,
    CORE_CHAINCODE_ID_NAME: id,
    CORE_PEER_LOCALMSPID: mspId,
    CORE_PEER_TLS_ENABLED: 'false',
    CORE_CHAINCODE_LOGGING_LEVEL: 'info',
    CORE_CHAINCODE_LOGGING_SHIM: 'warning',
  }
}
