//go:build !moveseldom

package engine

// About one in cleaningPeriod cleanings takes place. Only a build for tests skips any.
const cleaningPeriod = 1
