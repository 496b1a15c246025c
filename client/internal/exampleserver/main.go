// Command exampleserver runs in-memory clusters for the examples of package client,
// which must not import the server. A line on its standard input starts an empty cluster,
// whose endpoints it prints on one line. The next line stops that cluster. It exits when
// its input is closed.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"

	"github.com/treenode/treenode/client/clienttest"
)

func main() {
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		first := clienttest.Start()
		second, third := first.Join(), first.Join()
		fmt.Println(first.URL, second.URL, third.URL)
		input.Scan()
		first.Close()
		second.Close()
		third.Close()
	}
	if err := input.Err(); err != nil {
		log.Fatal(err)
	}
}
