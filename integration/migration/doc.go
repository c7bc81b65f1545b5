// Package migration tests the way from Redis to Redoubt: imports of files and of running servers, cutovers, and the
// comparison of both sides.
package migration
