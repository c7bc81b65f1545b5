// Package files groups the ways to read, replace and delete files and objects, whatever those contain.
package files
