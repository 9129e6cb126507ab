import type { ChaincodeInterface } from 'fabric-shim'
import custody from './custody.fixture.ts'

// Without `invoke`, Heddle runs it on fabric-shim's own stub.
const { Init, Invoke }: ChaincodeInterface = custody
export default { Init, Invoke }
