import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { PortDescriptor } from '../../core/src/ports/descriptors/descriptor.ts'

const sources = globSync(fileURLToPath(new URL('../../core/src/{ports,node/peer/service-plugins}/*.ts', import.meta.url)))
  .map((path) => readFileSync(path, 'utf8'))
  .join('')

/** Returns the members of an interface, from its source. A descriptor omits the optional ones that have no contract. */
function declaredMembers(name: string): string[] {
  const [, bases, body] = new RegExp(`^export interface ${name}(?: extends (.*))? \\{\\n([^]*?)^\\}`, 'm').exec(sources)!
  const own = [...body!.matchAll(/^ {2}(?:readonly )?(\w+)\??[(:<]/gm)].map(([, member]) => member!)
  return [...own, ...(bases?.split(', ').flatMap(declaredMembers) ?? [])]
}

/** Returns `Port.member` for each member of a port, and of the ports that it returns. */
export function membersOf({ name, methods, contracts = {} }: PortDescriptor): string[] {
  const own = [...methods, ...declaredMembers(name)].map((member) => `${name}.${member}`)
  return [...own, ...Object.values(contracts).flatMap((contract) => (contract?.returns ? membersOf(contract.returns) : []))]
}

/** Returns a view of an implementation that reports each method that is called and each property that is read, as `Port.member`. */
export function recorded<T>(port: PortDescriptor, implementation: T, onUse: (member: string) => void): T {
  return new Proxy(Object.create(implementation as object), {
    get(_, key: string) {
      const member = (implementation as Record<string, unknown>)[key]
      const use = (): void => onUse(`${port.name}.${String(key)}`)
      if (typeof member !== 'function') {
        if (member !== undefined) use()
        return member
      }
      return (...args: unknown[]) => {
        use()
        const result = member.apply(implementation, args)
        const returns = port.contracts?.[key]?.returns
        if (returns === undefined) return result
        return result instanceof Promise
          ? result.then((each) => recorded(returns, each, onUse))
          : recorded(returns, result, onUse)
      }
    },
  })
}
