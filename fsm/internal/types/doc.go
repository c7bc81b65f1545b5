// Package types groups the types of values that Redis has as modules, each with its commands, and the registry of all
// types (docs/adr/0050). A new type belongs here.
package types
