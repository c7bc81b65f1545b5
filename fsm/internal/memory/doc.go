// Package memory groups what measures the memory of the state, limits it, wins it back, or copies a part of it for a
// long read.
package memory
