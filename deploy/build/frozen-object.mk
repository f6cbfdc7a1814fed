# build-frozen appends this to the Makefile of a frozen program. Its only global symbol is ENTRY.
# llhttp stays undefined, like the system's other libraries, so both programs share it.
binutil = $(shell $(CC) -print-prog-name=$(1))
program.o: $(SQLITE_LIB) $(filter-out %/llhttp.a,$(NODE_ARCHIVES))
	$(call binutil,ld) -r --force-group-allocation --require-defined=program_main -o joined.o --start-group $^ --end-group
	$(call binutil,objcopy) --redefine-sym program_main=$(ENTRY) --keep-global-symbol=$(ENTRY) joined.o $@
