package main

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// release is the number of the release that this source is or will become. Packages, the image and the chart take it
// from here: scripts/version.sh reads it, and make rewrite copies it into the files that must spell it out.
const release = "1.3.0"

// version is what the program calls itself. A packager may set it with -ldflags "-X main.version=...".
var version string

func init() {
	if version != "" {
		return
	}
	version = release
	if info, ok := debug.ReadBuildInfo(); ok {
		version += buildMetadata(info)
	}
}

// pseudoVersion matches the version that Go gives to a commit without a tag, and captures the start of the commit.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{8})[0-9a-f]{4}$`)

// buildMetadata tells apart the builds that share a number. It returns "" for the release's tag and for a source of
// unknown origin, and otherwise the commit as semver build metadata, such as "+1a2b3c4d" or "+1a2b3c4d.dirty".
func buildMetadata(info *debug.BuildInfo) string {
	if info.Main.Version == "v"+release {
		return ""
	}
	// go install builds without a repository, so only the module's version names the commit.
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		return "+" + m[1]
	}
	commit, dirty := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision" && s.Value != "":
			commit = fmt.Sprintf("+%.8s", s.Value)
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	if commit == "" {
		return ""
	}
	return commit + dirty
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "redoubt %s (%s, %s/%s)\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}
