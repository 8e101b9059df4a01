import type { APIService } from '../../../apimachinery/types/apiregistration-v1.ts';

export function defaultApiService(service: APIService): void {
  service.status ??= {};
  if (service.spec?.service !== undefined) service.spec.service.port ??= 443;
}
