// Wordcount counts words in two steps, both of which write output/counts.tsv:
// a word, a tab and a count on each line, sorted by the bytes of the word.
//
//	wordcount map      counts the words of all files under inputs/
//	wordcount reduce   sums all files named counts.tsv under inputs/
//
// A word is whatever stands between white space. The paths are relative, so
// the same source serves as a WebAssembly module and as a native program.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const countsFile = "counts.tsv"

type counts map[string]uint64

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "wordcount:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 || (args[0] != "map" && args[0] != "reduce") {
		return errors.New("give one argument, map or reduce")
	}
	total := counts{}
	err := filepath.WalkDir("inputs", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || !entry.Type().IsRegular():
			return err
		case args[0] == "map":
			return scan(path, bufio.ScanWords, total.addWord)
		case entry.Name() == countsFile:
			return scan(path, bufio.ScanLines, total.addLine)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return total.write(filepath.Join("output", countsFile))
}

func scan(path string, split bufio.SplitFunc, add func(string) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	scanner := bufio.NewScanner(file)
	scanner.Split(split)
	// The job's memory limit bounds the length of a word.
	scanner.Buffer(nil, math.MaxInt)
	for scanner.Scan() {
		if err := add(scanner.Text()); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return scanner.Err()
}

func (c counts) addWord(word string) error {
	c[word]++
	return nil
}

func (c counts) addLine(line string) error {
	word, number, _ := strings.Cut(line, "\t")
	count, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return fmt.Errorf("%q is not a word, a tab and a count", line)
	}
	c[word] += count
	return nil
}

func (c counts) write(path string) error {
	var table []byte
	for _, word := range slices.Sorted(maps.Keys(c)) {
		table = fmt.Appendf(table, "%s\t%d\n", word, c[word])
	}
	return os.WriteFile(path, table, 0o644)
}
