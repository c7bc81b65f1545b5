package shard

// MailKeepFor is for the simulations.
const MailKeepFor = mailKeepFor
