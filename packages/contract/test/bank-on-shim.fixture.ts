import type { ChaincodeInterface } from 'fabric-shim'
import bank from './bank.fixture.ts'

const { Init, Invoke }: ChaincodeInterface = bank
export default { Init, Invoke }
