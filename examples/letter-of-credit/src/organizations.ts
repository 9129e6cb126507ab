/** The MSP IDs of the example's three organizations. */
export const IMPORTER_BANK = 'ImporterBankMSP'
export const EXPORTER_BANK = 'ExporterBankMSP'
export const CARRIER = 'CarrierMSP'
