package connect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func init() { minio.DefaultRetryUnit, minio.DefaultRetryCap = time.Millisecond, time.Millisecond }

func open(t *testing.T, url string) objstore.Store {
	t.Helper()
	store, err := Open(url)
	testenv.Must(t, err)
	return store
}

func serve(t *testing.T) (*s3test.Server, objstore.Store) {
	s3test.Setenv(t)
	s := s3test.NewServer()
	t.Cleanup(s.Close)
	return s, open(t, s.URL("some/prefix"))
}

// checkStore checks the contract of objstore.Store on an empty one.
func checkStore(t *testing.T, store objstore.Store, objects int) {
	ctx := t.Context()
	list := func(folder string) []objstore.Object {
		all, err := store.List(ctx, folder)
		testenv.Must(t, err)
		slices.SortFunc(all, func(a, b objstore.Object) int { return strings.Compare(a.Name, b.Name) })
		return all
	}
	if _, err := store.Get(ctx, "a/none"); !errors.Is(err, objstore.ErrNotFound) || len(list("")) != 0 {
		t.Fatalf("an empty store: %v", err)
	}
	var want []objstore.Object
	for i := range objects {
		want = append(want, objstore.Object{Name: fmt.Sprintf("a/b.c/%04d", i), Size: int64(i + 1)})
		testenv.Must(t, store.Put(ctx, want[i].Name, make([]byte, i+1)))
	}
	large := strings.Repeat("0123456789", 100_000)
	testenv.Must(t, store.Put(ctx, "ab/large", []byte(large)))
	if got, err := store.Get(ctx, "ab/large"); err != nil || string(got) != large {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	if got := list("a/"); !slices.Equal(got, want) {
		t.Errorf("listing %v", got)
	}
	for range 2 {
		testenv.Must(t, store.Delete(ctx, "ab/large"))
	}
	if got := list(""); !slices.Equal(got, want) {
		t.Errorf("listing %v", got)
	}
}

func TestBucket(t *testing.T) {
	s, store := serve(t)
	testenv.Must(t, s.Put(t.Context(), "some/prefix2/other", nil))
	checkStore(t, store, 20)
}

func TestFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new folder")
	store := open(t, objstore.FolderURL(dir))
	checkStore(t, store, 2)

	abandoned := testenv.WriteFile(t, filepath.Join(dir, "a/b.c/.0002.part-1"), "x")
	testenv.Must(t, os.Chtimes(abandoned, time.Time{}, time.Now().Add(-2*time.Hour)))
	if all, err := store.List(t.Context(), ""); err != nil || len(all) != 2 {
		t.Errorf("%v, %v", all, err)
	}
	testenv.Must(t, errors.Join(store.Delete(t.Context(), "a/b.c/0000"), store.Delete(t.Context(), "a/b.c/0001")))
	if left, err := os.ReadDir(filepath.Join(dir, "a")); err != nil || len(left) != 0 {
		t.Errorf("%v, %v", left, err)
	}
}

func TestFullFolderKeepsNoPartOfAnObject(t *testing.T) {
	dir := testenv.SmallDisk(t, 1<<20)
	err := open(t, objstore.FolderURL(dir)).Put(t.Context(), "large", make([]byte, 2<<20))
	testenv.Contains(t, fmt.Sprint(err), "no space left")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("%v, %v", left, err)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	s, store := serve(t)
	for answer, want := range map[s3test.Error]string{
		{Status: 403, Code: "AccessDenied"}:         "check the credentials, and that they allow s3:PutObject",
		{Status: 503, Code: "SlowDown"}:             "bucket redoubt-test answers 503 SlowDown",
		{Status: 507, Code: "XMinioStorageFull"}:    "the bucket is full",
		{Status: 403, Code: "QuotaExceeded"}:        "the bucket is full",
		{Status: 404, Code: "NoSuchBucket"}:         "create the bucket",
		{Status: 403, Code: "RequestTimeTooSkewed"}: "clock",
	} {
		s.SetFault(func(context.Context, s3test.Op, string) error { return answer })
		testenv.Contains(t, fmt.Sprint(store.Put(t.Context(), "a", []byte("x"))), want)
		if _, err := store.Get(t.Context(), "a"); err == nil || errors.Is(err, objstore.ErrNotFound) {
			t.Errorf("%v looks like a missing object", answer)
		}
	}
	s.Close()
	err := store.Put(t.Context(), "a", []byte("x"))
	testenv.Contains(t, fmt.Sprint(err), "cannot be reached")
	if strings.Contains(err.Error(), s3test.SecretKey) {
		t.Error(err)
	}
}

func TestMissingCredentialsAreNamed(t *testing.T) {
	s, _ := serve(t)
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		t.Setenv(name, "")
	}
	_, err := open(t, s.URL("")).List(t.Context(), "")
	testenv.Contains(t, fmt.Sprint(err), "no credentials were found")
}

func TestPassingFaultsAreRetried(t *testing.T) {
	s, store := serve(t)
	for _, fault := range []error{s3test.Error{Status: 503, Code: "SlowDown"}, s3test.Unanswered{}} {
		var requests atomic.Int64
		s.SetFault(func(context.Context, s3test.Op, string) error {
			if requests.Add(1)%2 == 1 {
				return fault
			}
			return nil
		})
		testenv.Must(t, store.Put(t.Context(), "a", []byte("whole")))
		if got, err := store.Get(t.Context(), "a"); err != nil || string(got) != "whole" {
			t.Errorf("after %v: %q, %v", fault, got, err)
		}
	}
}

func TestListingThatBreaksOffIsAnError(t *testing.T) {
	s, store := serve(t)
	for i := range 20 {
		testenv.Must(t, s.Put(t.Context(), fmt.Sprint("some/prefix/", i), nil))
	}
	var pages atomic.Int64
	s.SetFault(func(context.Context, s3test.Op, string) error {
		if pages.Add(1) > 1 {
			return s3test.Error{Status: 500, Code: "InternalError"}
		}
		return nil
	})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{t.Context(), ended} {
		if all, err := store.List(ctx, ""); err == nil {
			t.Errorf("%d of 20 objects", len(all))
		}
	}
}

func TestURLs(t *testing.T) {
	for url, want := range map[string]string{
		"s3://key:hush/hush@bucket/prefix":       "must not hold credentials",
		"s3://bucket?secret-access-key=hush":     "must not hold credentials",
		"s3://bucket?endpoint=http://a:hush@b":   "must not hold credentials",
		"s3://bucket?endpoint=ftp://hush":        "the endpoint must be a host",
		"s3://localhost:9000/bucket":             "given as endpoint",
		"s3://bucket/%hush":                      "no valid URL",
		"file://hush/archive":                    "three slashes",
		"s3://bucket?sse=hush":                   "sse must be",
		"s3://bucket?sse=AES256&kms-key-id=hush": "needs sse=aws:kms",
		"/mnt/hush":                              "unknown kind",
		"s3://bucket/a?path-style=hush&region=x": "true or false",
	} {
		_, err := objstore.ParseURL(url)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", url, err)
		}
	}
	want := objstore.Location{Bucket: "b", Prefix: "x/y/", Endpoint: "https://host:9000", Region: "r"}
	if got, err := objstore.ParseURL("s3://b/x/y/?endpoint=host:9000&region=r"); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
}
