# etc/: see README.md

# ---- what an init system reads, with the installed paths in it -----------
ETC_MADE = etc/init.d/payonce etc/payonce.service etc/payonce.conf
EXTRA_DIST += etc/init.d/payonce.in etc/payonce.service.in \
	etc/container.conf etc/payonce.conf.in etc/logrotate.d/payonce
CLEANFILES += $(ETC_MADE)
$(ETC_MADE): Makefile
etc/init.d/payonce: etc/init.d/payonce.in
etc/payonce.service: etc/payonce.service.in
etc/payonce.conf: etc/payonce.conf.in
$(ETC_MADE):
	$(AM_V_GEN)$(MKDIR_P) $(@D) && $(SED) -e 's|@sbindir[@]|$(sbindir)|g' \
	    -e 's|@bindir[@]|$(bindir)|g' \
	    -e 's|@sysconfdir[@]|$(sysconfdir)|g' -e 's|@datadir[@]|$(datadir)|g' \
	    -e 's|@localstatedir[@]|$(localstatedir)|g' \
	    -e 's|@runstatedir[@]|$(runstatedir)|g' $(srcdir)/$@.in > $@.tmp && \
	    mv $@.tmp $@
initdir = $(sysconfdir)/init.d
init_SCRIPTS = etc/init.d/payonce
unitdir = $(prefix)/lib/systemd/system
unit_DATA = etc/payonce.service
logrotatedir = $(sysconfdir)/logrotate.d
dist_logrotate_DATA = etc/logrotate.d/payonce
noinst_DATA += etc/payonce.conf

# A configuration that is there stays; one that nobody changed goes again.
install-data-local: etc/payonce.conf
	@$(MKDIR_P) '$(DESTDIR)$(sysconf_payoncedir)'
	@test -e '$(DESTDIR)$(sysconf_payoncedir)/payonce.conf' || { \
	    echo "installing payonce.conf"; \
	    $(INSTALL_DATA) etc/payonce.conf \
		'$(DESTDIR)$(sysconf_payoncedir)/payonce.conf'; }
uninstall-local:
	@if cmp -s etc/payonce.conf \
	    '$(DESTDIR)$(sysconf_payoncedir)/payonce.conf'; then \
	    rm -f '$(DESTDIR)$(sysconf_payoncedir)/payonce.conf'; fi

# ---- descriptions of providers -------------------------------------------
sysconf_providersdir = $(sysconf_payoncedir)/providers.d
dist_sysconf_providers_DATA = \
	etc/providers.d/anthropic.conf \
	etc/providers.d/anthropic_batch.conf \
	etc/providers.d/ark.conf \
	etc/providers.d/ark_image.conf \
	etc/providers.d/azure_openai.conf \
	etc/providers.d/azure_openai_chat.conf \
	etc/providers.d/azure_openai_compact.conf \
	etc/providers.d/azure_openai_image.conf \
	etc/providers.d/bedrock.conf \
	etc/providers.d/bedrock_converse.conf \
	etc/providers.d/bedrock_invoke.conf \
	etc/providers.d/bfl.conf \
	etc/providers.d/cartesia.conf \
	etc/providers.d/dashscope.conf \
	etc/providers.d/deepseek.conf \
	etc/providers.d/elevenlabs.conf \
	etc/providers.d/fal.conf \
	etc/providers.d/fal_direct.conf \
	etc/providers.d/gemini.conf \
	etc/providers.d/gemini_batch.conf \
	etc/providers.d/gemini_embeddings.conf \
	etc/providers.d/gemini_interactions.conf \
	etc/providers.d/gemini_veo.conf \
	etc/providers.d/groq.conf \
	etc/providers.d/groq_embeddings.conf \
	etc/providers.d/groq_transcription.conf \
	etc/providers.d/kling.conf \
	etc/providers.d/kling_tasks.conf \
	etc/providers.d/leonardo.conf \
	etc/providers.d/luma.conf \
	etc/providers.d/luma_agents.conf \
	etc/providers.d/minimax.conf \
	etc/providers.d/mistral.conf \
	etc/providers.d/mistral_embeddings.conf \
	etc/providers.d/mistral_transcription.conf \
	etc/providers.d/openai.conf \
	etc/providers.d/openai_chat.conf \
	etc/providers.d/openai_compact.conf \
	etc/providers.d/openai_compatible.conf \
	etc/providers.d/openai_decisions.conf \
	etc/providers.d/openai_edit.conf \
	etc/providers.d/openai_embeddings.conf \
	etc/providers.d/openai_image.conf \
	etc/providers.d/openai_speech.conf \
	etc/providers.d/openai_transcription.conf \
	etc/providers.d/openrouter.conf \
	etc/providers.d/openrouter_chat.conf \
	etc/providers.d/openrouter_image.conf \
	etc/providers.d/openrouter_speech.conf \
	etc/providers.d/replicate.conf \
	etc/providers.d/replicate_version.conf \
	etc/providers.d/runware.conf \
	etc/providers.d/runway.conf \
	etc/providers.d/stability.conf \
	etc/providers.d/together.conf \
	etc/providers.d/together_text.conf \
	etc/providers.d/vertex_gemini.conf \
	etc/providers.d/vertex_veo.conf \
	etc/providers.d/xai.conf \
	etc/providers.d/xai_chat.conf \
	etc/providers.d/xai_image.conf \
	etc/providers.d/xai_responses.conf

# ---- for who watches it with Prometheus and Grafana ----------------------
prometheusdir = $(pkgdatadir)/prometheus
dist_prometheus_DATA = \
	etc/prometheus/payonce-dashboard.json \
	etc/prometheus/payonce.rules.yml

# ---- a job, a program of a local kind, and applications -------------------
examplesdir = $(pkgdatadir)/examples
dist_examples_SCRIPTS = etc/examples/draw etc/examples/render
dist_examples_DATA = etc/examples/film.json \
	etc/examples/bullmq-job.mjs \
	etc/examples/celery_job.py \
	etc/examples/plan.sql \
	etc/examples/shop.go \
	etc/examples/shop.php \
	etc/examples/shop.py \
	etc/examples/shop.rb \
	etc/examples/shop.sql
portraitsdir = $(examplesdir)/portraits
dist_portraits_DATA = etc/examples/portraits/orders.d.ts \
	etc/examples/portraits/shop.test.ts \
	etc/examples/portraits/shop.ts
studiodir = $(examplesdir)/studio
dist_studio_SCRIPTS = etc/examples/studio/try
dist_studio_DATA = \
	etc/examples/studio/films.test.ts \
	etc/examples/studio/films.ts \
	etc/examples/studio/package.json \
	etc/examples/studio/page.ts \
	etc/examples/studio/schema.sql \
	etc/examples/studio/server.ts \
	etc/examples/studio/test.conf

# The installed files that a private instance needs, for frontend/lib/command/place.c: their mode,
# their name in its copy, and their path from the build directory.
noinst_DATA += uninstalled.files
CLEANFILES += uninstalled.files
uninstalled.files: Makefile
	$(AM_V_GEN){ \
	    for f in $(bin_PROGRAMS) $(sbin_PROGRAMS) $(pkglibexec_PROGRAMS); do \
		echo "755 $$f $$f"; done; \
	    for f in $(dist_examples_SCRIPTS); do \
		echo "755 $${f#etc/} $(srcdir)/$$f"; done; \
	    for f in $(dist_sysconf_providers_DATA) $(dist_examples_DATA); do \
		echo "644 $${f#etc/} $(srcdir)/$$f"; done; } > $@
