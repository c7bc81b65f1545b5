// Package stable groups the functions that a library would provide, if their results did not have to be equal on every
// build (docs/adr/0057).
package stable
