import { couchdb } from '@heddle/statedb-couchdb'
import { SERVER_TLS, startCouchDb } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { CouchStore } from './stores.ts'

storeSuite('CouchDB', couchdb, async () => new CouchStore(await startCouchDb(SERVER_TLS)))
