SLOPE ?= 100ms,100mbit 100ms,1gbit 100ms,4gbit

.PHONY: slope first-copy

slope: ## show the share of faster and faster links that the default settings reach, in simulated time (SLOPE="100ms,1gbit")
	SPOKEFS_LINKS="$(SLOPE)" $(GO) test -count=1 -v -timeout 1h -run TestSlopeOfLinks ./fabric/spoke

first-copy: ## copy a tree over a simulated link and show when the link idles, in simulated time (SCALE=1)
	SPOKEFS_SCALE=$(SCALE) SPOKEFS_LINK="40ms,200mbit 150ms,200mbit" $(GO) test -count=1 -v -timeout 1h -run TestFirstCopyKeepsALinkBusy ./fabric/spoke
