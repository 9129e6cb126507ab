/** The collection of network.yaml, for networks that tests define in code. */
export const collections = [{ name: 'banks', policy: "OR('ImporterBankMSP.member', 'ExporterBankMSP.member')" }]
