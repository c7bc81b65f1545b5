// Package text groups what reads text that people have typed, and writes text for them.
package text
