package rdbtest

// This file keeps the names of release 0.1.0 for the programs that use them.

// Deprecated: Use [Sample].
type Old = Sample
