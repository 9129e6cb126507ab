import { slowProxy, Uplink } from '../../../packages/transport-tcp/test/support/uplink.fixture.ts'

/** The one-way delay of every link. */
const DELAY_MS = 50

/** The address at which one node reaches another, by their names. */
export type Routes = Record<string, Record<string, { readonly host: string; readonly port: number }>>

/** The links between some nodes. Each node has one uplink, which all its connections to the others share. */
export interface Links extends Disposable {
  readonly routes: Routes
  /** The host on which the nodes must listen. */
  readonly listenHost: string
  /** Returns the bytes that all uplinks have sent so far. */
  sentBytes(): number
}

/** @param ports the port of each node, by its name */
export type OpenLinks = (ports: ReadonlyMap<string, number>, bytesPerSecond: number) => Promise<Links>

/** Limits the links with proxies in this process, which needs no privileges. They do not count the headers of TCP and IP. */
export const proxyLinks: OpenLinks = async (ports, bytesPerSecond) => {
  const uplinks = new Map([...ports.keys()].map((node) => [node, new Uplink(bytesPerSecond, DELAY_MS)]))
  const proxies = new DisposableStack()
  const routes: Routes = {}
  for (const [from, caller] of uplinks) {
    routes[from] = {}
    for (const [to, server] of uplinks) routes[from][to] = proxies.use(await slowProxy(ports.get(to)!, { caller, server }))
  }
  return {
    routes,
    listenHost: '127.0.0.1',
    sentBytes: () => [...uplinks.values()].reduce((sum, { sentBytes }) => sum + sentBytes, 0),
    [Symbol.dispose]: () => proxies.dispose(),
  }
}
