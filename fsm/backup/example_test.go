package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/redoubtdb/redoubt/fsm/backup"
)

// This describes and verifies a file of "redoubt backup", and then finds a bit that was flipped in it.
func Example() {
	data, err := os.ReadFile("../../integration/backup/testdata/format-4/backup.rdb")
	if err != nil {
		log.Fatal(err)
	}
	file := bytes.NewReader(data) // An *os.File does as well.
	meta, err := backup.ReadMeta(file)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(meta.Keys, "keys from node", meta.NodeID)
	fmt.Println("intact:", backup.Check(file, file.Size(), nil) == nil)

	data[1000] ^= 1
	if damage, ok := errors.AsType[*backup.DamageError](backup.Check(file, file.Size(), nil)); ok {
		fmt.Println("damaged at byte", damage.Places[0].Offset)
	}
	// Output:
	// 35 keys from node n1
	// intact: true
	// damaged at byte 1000
}
