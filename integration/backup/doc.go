// Package backup tests the ways back to earlier data: backups, the archive, restores and reverts. It also opens the
// data directories, backups and archives of every release, which are in testdata.
package backup
