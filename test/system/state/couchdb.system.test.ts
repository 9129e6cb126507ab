import { couchdb } from '@heddle/statedb-couchdb'
import { SERVER_TLS, startCouchDb } from './servers.ts'
import { storeSuite } from './store-suite.ts'
import { CouchStore } from './stores.ts'

storeSuite('CouchDB', couchdb, async () => new CouchStore(await startCouchDb(SERVER_TLS)), [
  {
    test: 'a request of a failed commit that arrives after later commits changes nothing',
    reason: 'known defect: a late request that creates a key brings it back after a later block has deleted it',
  },
])
