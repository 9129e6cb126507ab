export { formatAddress, isLoopbackAddress, isWildcardAddress, parseAddress } from '../model/address.ts'
