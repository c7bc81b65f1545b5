// Command check parses the Dockerfile and the compose files with Docker's own parsers, without running them.
//
// It is a separate module to keep its dependencies out of the server's.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	dir := flag.String("dir", "deploy", "the directory to check")
	flag.Parse()
	if err := checkDocker(*dir + "/docker"); err != nil {
		fmt.Fprintln(os.Stderr, "deploy-check:", err)
		os.Exit(1)
	}
}
