package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/node/redisserver"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const redisServerHelp = `Usage: redis-server [FILE] [--SETTING VALUE...]... [-]
       redis-server --version

This is Redoubt as a single node, for development. Settings come from FILE, then from standard input if - is
given, and then from the options. --check-config reports invalid and ignored ones, and exits.

Every write is synced to redoubt-data/PORT in the directory --dir, and is there again after a restart,
whatever --save and --appendonly say. With --port 0 the folder is named after --unixsocket.
--replicaof gives a replica like Redis's, for which no write waits. For production, use "redoubt server".`

// actsAsRedisServer reports whether the program was called by Redis's name, and without one of its own commands.
func actsAsRedisServer(argv []string) bool {
	if filepath.Base(argv[0]) != redisserver.Name {
		return false
	}
	first := argv[1:min(2, len(argv))]
	cmd, _, err := root().Find(first)
	return err != nil || !cmd.HasParent()
}

// executeRedisServer takes the arguments of redis-server, and returns the exit status.
func executeRedisServer(args []string) int {
	if err := runRedisServer(args); err != nil {
		fmt.Fprintln(os.Stderr, "redoubt:", terminal.ErrorText(err))
		return 1
	}
	return 0
}

func runRedisServer(args []string) error {
	if len(args) > 0 {
		switch args[0] {
		case "-v", "--version":
			fmt.Println(redisserver.Version(version))
			return nil
		case "-h", "--help":
			fmt.Println(redisServerHelp)
			return nil
		}
	}
	if i := slices.Index(args, "--check-config"); i >= 0 {
		s, err := redisserver.Load(slices.Delete(args, i, i+1), config.ReadStandardInput)
		if err == nil {
			err = s.Check()
		}
		return printCheck(os.Stdout, s.Warnings, err)
	}
	server.RelaxTimers() // This may re-exec, so it comes before standard input is read.
	args, err := redisserver.Arguments(args)
	if err != nil {
		return err
	}
	s, err := redisserver.Load(args, config.ReadStandardInput)
	if err != nil {
		return err
	}
	return s.Run(version)
}
