// Package store implements databases and value types, with their memory accounting and RDB encoding. Commands modify
// them through engine.Tx. A value is a string or a Collection, and has a Type.
//
// Nothing here locks, reads a clock or draws random numbers. A writer needs exclusive access, which the machine's lock
// provides. Snapshots share memory with the live data and are read on other goroutines, so an Item or Collection of an
// older generation must be copied before it is modified. The order of keys, members and fields depends only on
// replicated state and is the same on every node.
//
// The fields and methods of Item, Keyspace, PartWriter, engine.State and engine.Tx name no concrete collection. Go
// compiles the generic containers again in every package that can reach them, which takes about a second a package.
package store
