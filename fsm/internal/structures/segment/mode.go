//go:build !moveitems

package segment

// MoveAll is set by the build tag moveitems, for tests. Even the smallest database then uses segments, and its items
// move after every entry. A change through a pointer that was kept too long is lost, which a test can see.
const MoveAll = false
