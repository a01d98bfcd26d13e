// The bytes of the preloaded library. They are part of `cairn`, so no file has to be installed.
__asm__(
    ".pushsection .rodata\n"
    ".global cairn_preload_begin, cairn_preload_end\n"
    ".hidden cairn_preload_begin, cairn_preload_end\n"
    "cairn_preload_begin:\n"
    ".incbin \"" CAIRN_PRELOAD_FILE
    "\"\n"
    "cairn_preload_end:\n"
    ".popsection\n");
