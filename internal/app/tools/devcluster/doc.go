// Package devcluster runs a cluster on the loopback address. Each node is a child process that
// runs "redoubt server". Run stops its children before it returns.
//
// "redoubt dev" calls Run once, on its main goroutine.
package devcluster
