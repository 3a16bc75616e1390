// Prices the responses on stdin with genai-prices; "data" prints its list.
import { readFileSync } from 'node:fs'
import { calcPrice, extractUsage, findProvider, waitForUpdate } from '@pydantic/genai-prices'

// The package has rates for these, but its readers take only the usage object.
function toolCalls(text) {
  const last = text.startsWith('{') ? text : text.match(/^data: .*"response.completed".*/m)?.[0].slice(6)
  const body = JSON.parse(last ?? '{}')
  const { output = [], tool_usage } = body.response ?? body
  const web = output.filter((o) => o.type === 'web_search_call' && (o.action?.type ?? 'search') === 'search')
  return {
    web_searches: tool_usage?.web_search?.num_requests ?? web.length,
    storage_searches: output.filter((o) => o.type === 'file_search_call').length,
  }
}

function groundings(text, model) {
  const lists = [...text.matchAll(/"(?:web|image)SearchQueries": ?(\[(?:"(?:[^"\\]|\\.)*"|[,\s])*\])/g)]
  const { size } = new Set(lists.flatMap((m) => JSON.parse(m[1])).filter(Boolean))
  return model.startsWith('gemini-2') ? Math.min(size, 1) : size
}

// raw: from the usage object as it is.  full: with all that the response counts.
function price({ url, format, model, usage, tier, text }, timestamp) {
  const provider = findProvider({ providerApiUrl: url })
  if (!provider) return {}
  const priceContext = tier === 'batch' ? { processing: tier } : { service_tier: tier }
  // The reference has the rates of the newer models that serve these at the Gemini API.
  if (url.includes('aiplatform') && /^gemini-2\.5-(pro|flash)($|-preview-\d)/.test(model)) timestamp = new Date('2026-11-30')
  const options = { providerId: provider.id, priceContext, timestamp }
  const usd = (counts, name) => calcPrice(counts, name, options)?.total_price
  const read = (u) =>
    extractUsage(findProvider({ providerId: format[0] }), { usage: u, usageMetadata: u }, format[1]).usage
  let raw
  try {
    raw = usd(read(usage), model)
  } catch {
    return { vendor: provider.id }
  }
  const counts = { ...read(usage), ...(format[1] === 'responses' && toolCalls(text)) }
  if (groundings(text, model)) counts.web_searches = groundings(text, model)
  if (usage.num_cached_tokens) counts.cache_read_tokens = usage.num_cached_tokens
  if (usage.prompt_audio_seconds) counts.audio_seconds = usage.prompt_audio_seconds
  // Anthropic's totals cover the iterations of type "message" only.
  const others = (usage.iterations ?? []).filter((i) => i.type !== 'message')
  const full = others.reduce((sum, i) => sum + usd(read(i), i.model ?? model), usd(counts, model))
  return { vendor: provider.id, raw, full }
}

// DeepSeek's rates depend on the hour; these times cover its peak and off-peak rates.
const times = [2, 12, 20].map((hour) => new Date(new Date().setUTCHours(hour)))
const prices = (response) => times.map((time) => price(response, time))

console.warn = () => {}
const isData = process.argv[2] === 'data'
console.log(JSON.stringify(isData ? await waitForUpdate() : JSON.parse(readFileSync(0)).map(prices)))
