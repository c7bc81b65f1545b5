//go:build man

package main

import (
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// The release script builds the program once with the man tag to generate the man pages. The tag keeps the generator
// out of the released binary.
func init() {
	taggedCommands = append(taggedCommands, func() *cobra.Command {
		return &cobra.Command{
			Use: "man DIR", Short: "Write the man pages", Hidden: true, Args: oneArg,
			RunE: func(cmd *cobra.Command, args []string) error {
				date, err := time.Parse(time.DateOnly, os.Getenv("MAN_DATE"))
				if err != nil {
					return errors.New("MAN_DATE must be the release date, such as 2026-12-31, so that the pages are reproducible")
				}
				all := cmd.Root()
				all.CompletionOptions.DisableDefaultCmd = true // Its pages would only repeat its help.
				all.DisableAutoGenTag = true
				return doc.GenManTree(all, &doc.GenManHeader{Section: "1", Source: "Redoubt " + version, Manual: "Redoubt", Date: &date}, args[0])
			},
		}
	})
}
