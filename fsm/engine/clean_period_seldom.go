//go:build moveseldom

package engine

// The tag moveseldom goes with moveitems under the race detector, where moving the items after every entry makes a node
// too slow to catch up with its leader.
const cleaningPeriod = 32
