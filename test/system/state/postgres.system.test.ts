import { postgres } from '@heddle/statedb-postgres'
import { SERVER_TLS, startPostgres } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { PostgresStore } from './stores.ts'

storeSuite('PostgreSQL', postgres, async () => new PostgresStore(await startPostgres(SERVER_TLS)))
