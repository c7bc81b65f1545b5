//go:build moveitems

package segment

// MoveAll is described in mode.go.
const MoveAll = true
