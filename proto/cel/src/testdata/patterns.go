// Writes patterns.jsonl, Go's verdicts on patterns: go run patterns.go 1500 > patterns.jsonl
//
// A line is [pattern, error] or [pattern, text, matches]. The argument is the number of random patterns.
package main

import (
	"encoding/json"
	"math/rand"
	"os"
	"regexp"
	"strconv"
)

var chosen = [][2]string{
	{`^[\w-.]+$`, "a-b.c"}, {`^[\w-~]+$`, "a-b~c"}, {`^[\w-~]+$`, "a|b"}, {`^[\w\s-:]+$`, "a/b"}, {`[\s-a]`, "A -a"},
	{`^\p{L}+$`, "Größe"}, {`^[\p{L}]{1,256}$`, "Größe"}, {`\000`, "a\x00"}, {`^\d+$`, "\u0661"}, {`[[a]`, "[a]"},
	{`[]a]`, "[a]"}, {`a{,2}`, "a{,2}"}, {`{a}`, "{a}"}, {`[a--b]`, "-"}, {`[+--b]`, ",-b"}, {`\Qa.b\E`, "axb a.b"},
	{`[!-/&&]`, "&"}, {`\<a\>`, "<a>"}, {`(|a)*`, "aa"}, {`(|a)+`, "aa"}, {`(a*)*b`, "aab"}, {`(?i)[^k]`, "kK\u212ax"},
	{`(?i)\W`, "k\u212a\u017f-"}, {`(?i)σ`, "Σσς"}, {`(?i)\p{Lu}`, "aB"}, {`\p{Zl}`, "\u2028"}, {`\p{Cs}`, "a"},
	{`\p{Any}`, "a\n"}, {`\p{ASCII}`, "aé"}, {`\p{Assigned}`, "a\u0378"}, {`\p{Letter}`, "a1"}, {`\p{LC}`, "a1"},
	{`\pC`, "\x00\u0378"}, {`\p{Han}`, "a漢"}, {`\p{Alphabetic}`, ""}, {`\p{sc=Greek}`, ""}, {`\p{IsL}`, ""},
	{`(a{1000}){1000}`, ""}, {`(a{2}){501}`, ""}, {`(a{2}){500}`, "a"}, {`a{1001}`, ""}, {`a{99999999999}`, ""},
	{`\x{110000}`, ""}, {`\x{10FFFF}`, "\U0010ffff"}, {`\u00e9`, ""}, {`(?x)a`, ""}, {`(?=a)`, ""}, {`(?<=a)b`, ""},
	{`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`, "a-b.example"},
}

var pieces = []string{
	"a", "a", "b", "b", "K", "é", "1", "0", " ", "-", ".", "^", "$", "|", "|", "(", "(", ")", ")", "(?:", "(a|b)", "(a*)", "(|a)",
	"*", "+", "?", "*?", "+?", "??", "{2}", "{0}", "{1,}", "{0,2}", "{2,1}", "{01}", "{", "}", ",", "[", "[", "[^", "]", "]",
	"[a-c]", "[^a]", "[[:alpha:]]", "[:^digit:]", "[:nope:]", "[:", ":]", `\`, `\d`, `\D`, `\w`, `\W`, `\s`, `\S`, `\b`, `\B`,
	`\A`, `\z`, `\Q`, `\E`, `\pL`, `\p{Lu}`, `\P{Ll}`, `\p{^Greek}`, `\p`, `\p{`, `\x61`, `\x{e9}`, `\x`, `\x{`, `\141`, `\1`,
	`\8`, `\n`, `\-`, `\_`, `\C`, "(?i)", "(?s)", "(?m)", "(?U)", "(?i:", "(?-i)", "(?i-", "(?", "(?P<n>", "(?<n>", "(?P<", ">",
}

var letters = []string{"a", "a", "a", "b", "b", "A", "k", "é", "É", "λ", "1", " ", "\n", "-", "_", "]", "{"}

func main() {
	out := json.NewEncoder(os.Stdout)
	out.SetEscapeHTML(false)
	write := func(pattern, text string) {
		if compiled, err := regexp.Compile(pattern); err != nil {
			out.Encode([]any{pattern, err.Error()})
		} else {
			out.Encode([]any{pattern, text, append([][]int{}, compiled.FindAllStringIndex(text, -1)...)})
		}
	}
	for _, pair := range chosen {
		write(pair[0], pair[1])
	}
	random := rand.New(rand.NewSource(1))
	some := func(from []string, most int) (joined string) {
		for range 1 + random.Intn(most) {
			joined += from[random.Intn(len(from))]
		}
		return joined
	}
	count, _ := strconv.Atoi(os.Args[1])
	for range count {
		write(some(pieces, 6), some(letters, 10))
	}
}
