package connect

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// startMinio runs the server that REDOUBT_MINIO names, and returns its address.
func startMinio(t *testing.T) string {
	program := os.Getenv("REDOUBT_MINIO")
	if program == "" {
		testenv.FullOnly(t, "the tests with internal/testkit/s3test")
		testenv.Skipf(t, "REDOUBT_MINIO names no S3 server; make test-full installs one")
	}
	addr := testport.Addr(t)
	var log testenv.Output
	cmd := exec.Command(program, "server", "--address", addr, "--console-address", "127.0.0.1:0", t.TempDir())
	cmd.Env = append(s3test.Env(), "HOME="+t.TempDir(), "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
		"MINIO_ROOT_USER="+s3test.AccessKey, "MINIO_ROOT_PASSWORD="+s3test.SecretKey)
	cmd.Stdout, cmd.Stderr = &log, &log
	testenv.Must(t, cmd.Start())
	t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return addr
}

// The bucket has object lock, which also turns versions on, and more objects than fit a page.
func TestRealServer(t *testing.T) {
	testenv.FullOnly(t, "TestBucket")
	s3test.Setenv(t)
	addr := startMinio(t)
	url := func(bucket string) string {
		return fmt.Sprintf("s3://%s/some prefix+?endpoint=http://%s", bucket, addr)
	}
	store := open(t, url("locked"))
	client := store.(*bucket).client
	testenv.Eventually(t, "the server creates a bucket", func() bool {
		return client.MakeBucket(t.Context(), "locked", minio.MakeBucketOptions{ObjectLocking: true}) == nil
	})
	testenv.Must(t, client.SetObjectLockConfig(t.Context(), "locked", new(minio.Compliance), new(uint(1)), new(minio.Days)))
	checkStore(t, store, 1010)
	testenv.Must(t, store.Put(t.Context(), "a/b.c/0000", []byte{0})) // An upload is repeated after a lost answer.

	// Somebody with a node's credentials has overwritten one object and deleted another.
	testenv.Must(t, store.Put(t.Context(), "a/b.c/0001", []byte("ransom")))
	testenv.Must(t, store.Delete(t.Context(), "a/b.c/0002"))
	kept, err := OpenVersions(url("locked"))
	testenv.Must(t, err)
	if all, err := kept.List(t.Context(), "a/"); err != nil || len(all) != 1010 || all[1].Size != 2 {
		t.Fatalf("%d versions, %v", len(all), err)
	}
	for name, size := range map[string]int{"a/b.c/0001": 2, "a/b.c/0002": 3} {
		if data, err := kept.Get(t.Context(), name); err != nil || len(data) != size {
			t.Errorf("%s: %q, %v", name, data, err)
		}
	}

	_, err = open(t, url("missing")).Get(t.Context(), "a")
	testenv.Contains(t, fmt.Sprint(err), "404 NoSuchBucket", "create the bucket")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "another")
	err = open(t, url("locked")).Put(t.Context(), "a", []byte("x"))
	testenv.Contains(t, fmt.Sprint(err), "403 SignatureDoesNotMatch", "check the credentials")
}
