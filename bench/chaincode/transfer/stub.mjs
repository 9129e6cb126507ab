import { defineChaincode } from '@heddle/sdk'
import transfer from './transfer.cjs'

export default defineChaincode({ transfer })
