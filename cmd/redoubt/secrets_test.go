package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/node/redisserver"
	"github.com/redoubtdb/redoubt/internal/base/process/cmdline"
)

// expectMasked takes a command line whose arguments are separated by commas, and whose secrets are in braces.
func expectMasked(t *testing.T, mask func([]string) []string, line string) {
	t.Helper()
	bare := strings.NewReplacer("{", "", "}", "").Replace
	want := regexp.MustCompile(`\{.*?\}`).ReplaceAllStringFunc(line, func(s string) string { return cmdline.Stars(bare(s)) })
	if got := strings.Join(mask(strings.Split(bare(line), ",")), ","); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestMaskSecrets(t *testing.T) {
	mask := func(args []string) []string { return maskSecrets(root(), args) }
	for _, line := range []string{
		"server,--requirepass,{pw},--port,1,--masterauth={a=b},--primaryauth,{--c},--masterauth-alternate,{pä ss}",
		"server,/etc/redoubt@1.conf,--bootstrap,--requirepass,,--bind,127.0.0.1,-::1,--masterauth,{a}",
		"proxy,--nodes,rediss://{app:p@w}@h:1,--password,{pw},--listen,h:2",
		"proxy,--nodes={:pw}@h,--password={pw}",
		"status,-a,{pw},-h,10.0.0.1",
		"-a,{pw},cluster,status",
		"top,--pass,{pw},-u,redis://{pw}@h,--user,app",
		"feed,tail,f,--pass={pw},--uri=redis://{pw}@h",
		"import,redis://{:pw}@h,--cut-over",
		"diff,s3://bucket/prefix@12:00,redis://{u:pw}@h/0",
		"cluster,add-shard,h,--new-password,{pw}",
		"cluster,config,set,timeout,5,RequirePass,--rewrite,{pw},masterauth,--,{-pw},maxmemory,1",
		"cluster,acl,setuser,app,on,{>new},{<old},{#hash},--,-flushall,{!hash},~*",
		"dev,--port,7000",
	} {
		expectMasked(t, mask, line)
	}
	for _, line := range []string{
		"f,--requirepass,{--a},--port,1,--USER,{u},{on},{>b},--masterauth {c},--rename-command,{config},{d},-",
		"--port,1,--requirepass={a}",
	} {
		expectMasked(t, redisserver.MaskSecrets, line)
	}
}

func TestEveryFlagForAPasswordIsMasked(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			named := regexp.MustCompile(`(pass|password|secret|token)$`).MatchString(f.Name)
			if named && !holdsSecret(word{name: "--" + f.Name}, "") {
				t.Errorf("%s shows --%s in the list of processes", cmd.CommandPath(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(root())
}
