// Package packages installs, upgrades, rolls back and removes the real .deb and .rpm, on machines that live in
// namespaces. The tests need root, and the nfpm and rpm that scripts/test-deps.sh installs.
package packages
