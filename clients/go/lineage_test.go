// SPDX-License-Identifier: MIT

package rqlited

import (
	"os"
	"strings"
	"testing"
)

func TestTheLineageFollowsTheSharedCases(t *testing.T) {
	table, err := os.ReadFile("../../tests/clients/lineage_cases.txt")
	if err != nil {
		t.Fatal(err)
	}
	clusters, cases := map[string]string{}, 0
	for line := range strings.SplitSeq(string(table), "\n") {
		if words := strings.Fields(line); len(words) == 3 && words[1] == "=" {
			clusters[words[0]] = words[2]
		}
		columns := strings.Split(line, "|")
		if len(columns) != 4 || strings.HasPrefix(line, "#") {
			continue
		}
		cases++
		var l lineage
		l.adopt(clusters[strings.TrimSpace(columns[0])])
		hosts := strings.Fields(columns[1])
		var responses, usable []string
		var kept []string
		for i, host := range hosts {
			if hosts[i] = strings.TrimSuffix(host, "*"); hosts[i] != host {
				kept = append(kept, clusters[hosts[i]])
			}
		}
		for _, host := range hosts {
			for _, cluster := range kept {
				l.compare(cluster, clusters[host])
			}
			if host != "-" {
				l.note(clusters[host])
				responses = append(responses, clusters[host])
			}
		}
		l.chooseContested(responses, len(hosts))
		for _, host := range hosts {
			switch {
			case host == "-":
				usable = append(usable, "-")
			case l.hasReplaced(clusters[host]) || l.contests(clusters[host]):
				usable = append(usable, "no")
			default:
				usable = append(usable, "yes")
			}
		}
		if l.header() != clusters[strings.TrimSpace(columns[2])] || strings.Join(usable, " ") != strings.TrimSpace(columns[3]) {
			t.Errorf("%s: remembers %q, and may use %v", line, l.header(), usable)
		}
	}
	if cases == 0 {
		t.Fatal("the table has no cases")
	}
}
