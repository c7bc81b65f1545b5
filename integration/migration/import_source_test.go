package migration

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// serveAltered passes commands on to a Redis. alter returns a reply of its own, or "".
func serveAltered(t *testing.T, addr string, alter func(words []string) string) string {
	return testenv.Serve(t, func(nc net.Conn) {
		back, err := respclient.Dial(addr)
		if err != nil {
			return
		}
		defer back.Close()
		for front := respclient.NewConn(nc); ; {
			command, err := front.Receive()
			if err != nil {
				return
			}
			reply := []byte(alter(command.Strings()))
			if len(reply) == 0 {
				v, err := back.Do(command.Strings()...)
				if err != nil {
					return
				}
				reply = appendReply(nil, v)
			}
			if _, err := nc.Write(reply); err != nil {
				return
			}
		}
	})
}

func appendReply(buf []byte, v respclient.Value) []byte {
	switch {
	case v.IsNull():
		return append(buf, "$-1\r\n"...)
	case v.IsError():
		return fmt.Appendf(buf, "-%s\r\n", v.Str)
	case v.Kind == respclient.Int:
		return fmt.Appendf(buf, ":%d\r\n", v.Int)
	case v.Kind != respclient.Array:
		return fmt.Appendf(buf, "$%d\r\n%s\r\n", len(v.Str), v.Str)
	}
	buf = fmt.Appendf(buf, "*%d\r\n", len(v.Elems))
	for _, e := range v.Elems {
		buf = appendReply(buf, e)
	}
	return buf
}

func TestImportDoesNotTrustAnEmptyAnswer(t *testing.T) {
	t.Parallel()
	addr := startSource(t, "--rename-command", "PSYNC", "", "--rename-command", "SYNC", "")
	talk.SendAll(t, talk.Dial(t, addr), strings.Fields("MSET a 1 b 2"), strings.Fields("SELECT 3"), strings.Fields("SET c 3"))
	replacing := func(command, reply string) string {
		return serveAltered(t, addr, func(words []string) string {
			if words[0] == command {
				return reply
			}
			return ""
		})
	}
	to := testnode.Start(t)
	blind := replacing("SCAN", "*2\r\n$1\r\n0\r\n*0\r\n")
	operator.MustFail(t, "SCAN finds no key in database 0", "import", blind, "--addr", to)
	operator.MustFail(t, "SCAN finds no key in database 0", "import", blind, "--addr", to, "--dry-run")
	operator.MustFail(t, "is loading its data", "import", replacing("SCAN", "-LOADING Redis is loading\r\n"), "--addr", to)

	const info = "redis_version:7.0.0\r\nrole:master\r\n"
	unlisted := replacing("INFO", fmt.Sprintf("$%d\r\n%s\r\n", len(info), info))
	output, status := operator.Import(t, unlisted, "--addr", to)
	if status != 0 || !strings.Contains(output, "3 keys were copied") {
		t.Errorf("exit status %d: %s", status, output)
	}
}

func TestImportNamesTheMasterOfASentinel(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	operator.MustFail(t, "import from its master, "+master, "import", oracle.StartSentinel(t, master), "--addr", testnode.Start(t))
}

func TestImportByTheNameInTheCertificate(t *testing.T) {
	t.Parallel()
	file := func(name string) string { return filepath.Join(t.TempDir(), name) }
	ca := testcert.SelfSigned(t, "ca", time.Hour)
	caFile, _ := ca.Write(file("ca.crt"), file("ca.key"))
	cert, key := ca.Issue("localhost").Write(file("crt"), file("key"))
	start := func(t *testing.T, more ...string) (plain *respclient.Conn, port string) {
		_, port = talk.SplitAddr(t, testcluster.FreeAddr(t))
		flags := append(testnode.TLSFlags(caFile, cert, key), "--tls-port", port, "--tls-auth-clients", "no", "--repl-diskless-sync-delay", "0")
		return talk.Dial(t, startSource(t, append(flags, more...)...)), port
	}
	importKey := func(t *testing.T, args ...string) {
		to := testnode.Start(t)
		operator.MustRun(t, append([]string{"import", "--addr", to, "--cacert", caFile, "--cut-over"}, args...)...)
		if v := talk.MustDo(t, talk.Dial(t, to), "GET", "k"); v.Str != "v" {
			t.Errorf("the key is %v", v)
		}
	}
	t.Run("a cluster that announces its IP address", func(t *testing.T) {
		_, bus := talk.SplitAddr(t, testcluster.FreeAddr(t))
		source, port := start(t, "--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port", bus, "--cluster-announce-ip", "127.0.0.1")
		talk.SendAll(t, source, strings.Fields("CLUSTER ADDSLOTSRANGE 0 16383"))
		testenv.Eventually(t, "the source takes writes", func() bool { return !talk.MustDo(t, source, "SET", "k", "v").IsError() })
		importKey(t, "rediss://localhost:"+port)
	})
	t.Run("a server at its IP address", func(t *testing.T) {
		source, port := start(t)
		talk.SendAll(t, source, strings.Fields("SET k v"))
		operator.MustFail(t, "certificate", "import", "rediss://127.0.0.1:"+port, "--addr", testnode.Start(t), "--cacert", caFile, "--source-sni", "other")
		importKey(t, "rediss://127.0.0.1:"+port, "--source-sni", "localhost")
	})
}
